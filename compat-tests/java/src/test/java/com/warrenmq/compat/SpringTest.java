package com.warrenmq.compat;

import static com.warrenmq.compat.Broker.PATIENCE;
import static com.warrenmq.compat.Broker.bytes;
import static com.warrenmq.compat.Broker.text;
import static com.warrenmq.compat.Broker.unique;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.amqp.AmqpException;
import org.springframework.amqp.AmqpIOException;
import org.springframework.amqp.AmqpRejectAndDontRequeueException;
import org.springframework.amqp.core.BindingBuilder;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.core.MessageListener;
import org.springframework.amqp.core.Queue;
import org.springframework.amqp.core.QueueBuilder;
import org.springframework.amqp.core.TopicExchange;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory;
import org.springframework.amqp.rabbit.connection.CachingConnectionFactory.ConfirmType;
import org.springframework.amqp.rabbit.connection.CorrelationData;
import org.springframework.amqp.rabbit.core.RabbitAdmin;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.rabbit.listener.AbstractMessageListenerContainer;
import org.springframework.amqp.rabbit.listener.DirectMessageListenerContainer;
import org.springframework.amqp.rabbit.listener.SimpleMessageListenerContainer;

/** Spring AMQP: its template with confirms, returns, RPC and transactions, its administration, and both of its containers. */
class SpringTest {
  private final List<AbstractMessageListenerContainer> containers = new ArrayList<>();
  private final BlockingQueue<String> received = new LinkedBlockingQueue<>();
  private CachingConnectionFactory connections;
  private RabbitTemplate template;
  private RabbitAdmin admin;

  @BeforeEach
  void open() {
    connections = new CachingConnectionFactory(URI.create(System.getenv("AMQP_URL")));
    connections.setPublisherConfirmType(ConfirmType.CORRELATED);
    connections.setPublisherReturns(true);
    template = new RabbitTemplate(connections);
    template.setReceiveTimeout(TimeUnit.SECONDS.toMillis(PATIENCE));
    template.setReplyTimeout(TimeUnit.SECONDS.toMillis(PATIENCE));
    admin = new RabbitAdmin(template);
  }

  @AfterEach
  void close() {
    containers.forEach(AbstractMessageListenerContainer::stop);
    connections.destroy();
  }

  /** The queue goes a minute after the test: its consumers come and go. */
  private Queue declare(QueueBuilder builder) {
    Queue queue = builder.expires(60_000).build();
    admin.declareQueue(queue);
    return queue;
  }

  private Queue declare(String name) {
    return declare(QueueBuilder.nonDurable(unique(name)));
  }

  private void listen(AbstractMessageListenerContainer container, Queue queue, MessageListener listener) {
    container.setConnectionFactory(connections);
    container.setQueueNames(queue.getName());
    container.setMessageListener(listener);
    container.afterPropertiesSet();
    container.start();
    containers.add(container);
  }

  private String next() throws InterruptedException {
    return received.poll(PATIENCE, TimeUnit.SECONDS);
  }

  @Test
  void eachMessageIsConfirmed() throws Exception {
    Queue queue = declare("numbers");
    List<CorrelationData> sent = new ArrayList<>();
    for (int n = 0; n < 500; n++) {
      CorrelationData correlation = new CorrelationData("" + n);
      sent.add(correlation);
      template.convertAndSend("", queue.getName(), "" + n, correlation);
    }
    for (CorrelationData correlation : sent) {
      assertTrue(correlation.getFuture().get(PATIENCE, TimeUnit.SECONDS).ack());
    }
    assertEquals(500, admin.getQueueInfo(queue.getName()).getMessageCount());
    admin.purgeQueue(queue.getName());
    assertEquals(0, admin.getQueueInfo(queue.getName()).getMessageCount());
    admin.deleteQueue(queue.getName());
    assertNull(admin.getQueueInfo(queue.getName()));
  }

  @Test
  void aMessageForNobodyIsThereWhenItIsConfirmed() throws Exception {
    template.setMandatory(true);
    CorrelationData correlation = new CorrelationData("lost");
    template.convertAndSend("", unique("nobody"), "lost", correlation);
    assertTrue(correlation.getFuture().get(PATIENCE, TimeUnit.SECONDS).ack());
    assertEquals(312, correlation.getReturned().getReplyCode());
    assertEquals("lost", text(correlation.getReturned().getMessage().getBody()));
  }

  @Test
  void aSimpleContainerSharesMessagesAmongConsumers() throws Exception {
    Queue queue = declare("work");
    SimpleMessageListenerContainer container = new SimpleMessageListenerContainer();
    container.setConcurrentConsumers(3);
    container.setPrefetchCount(10);
    listen(container, queue, message -> received.add(text(message.getBody())));
    List<String> sent = IntStream.range(0, 300).mapToObj(Integer::toString).sorted().toList();
    sent.forEach(body -> template.convertAndSend(queue.getName(), body));
    List<String> got = new ArrayList<>();
    for (int n = 0; n < sent.size(); n++) {
      got.add(next());
    }
    assertEquals(sent, got.stream().sorted().toList());
  }

  @Test
  void aFailedListenerGetsItsMessageAgainOrSendsItToTheDeadLetters() throws Exception {
    Queue dead = declare("dead");
    Queue queue = declare(QueueBuilder.nonDurable(unique("failing")).deadLetterExchange("").deadLetterRoutingKey(dead.getName()));
    listen(new DirectMessageListenerContainer(), queue, message -> {
      if (!message.getMessageProperties().isRedelivered()) {
        throw new IllegalStateException("once more");
      }
      throw new AmqpRejectAndDontRequeueException("never");
    });
    template.convertAndSend(queue.getName(), "poison");
    Message letter = template.receive(dead.getName());
    assertEquals("poison", text(letter.getBody()));
    Map<String, ?> death = letter.getMessageProperties().getXDeathHeader().getFirst();
    assertEquals(List.of("rejected", queue.getName(), 1L), List.of(death.get("reason"), death.get("queue"), death.get("count")));
  }

  @Test
  void requestsAreAnsweredByDirectReply() {
    Queue queue = declare("upper");
    listen(new SimpleMessageListenerContainer(), queue, request ->
        new RabbitTemplate(connections).send("", request.getMessageProperties().getReplyTo(),
            new Message(bytes(text(request.getBody()).toUpperCase()), request.getMessageProperties())));
    for (String word : List.of("one", "two", "three")) {
      assertEquals(word.toUpperCase(), template.convertSendAndReceive(queue.getName(), word));
    }
  }

  @Test
  void aTransactionTakesBackWhatItSent() {
    connections.setPublisherConfirmType(ConfirmType.NONE);
    Queue queue = declare("transaction");
    RabbitTemplate transacted = new RabbitTemplate(connections);
    transacted.setChannelTransacted(true);
    assertThrows(AmqpException.class, () -> transacted.execute(channel -> {
      channel.basicPublish("", queue.getName(), null, bytes("taken back"));
      throw new IllegalStateException("no");
    }));
    transacted.convertAndSend(queue.getName(), "committed");
    assertEquals("committed", template.receiveAndConvert(queue.getName()));
    assertEquals(0, admin.getQueueInfo(queue.getName()).getMessageCount());
  }

  @Test
  void aContainerGoesOnAfterARefusalAndAfterItsConnectionIsLost() throws Exception {
    TopicExchange exchange = new TopicExchange(unique("topics"), false, true);
    Queue queue = declare("orders");
    admin.declareExchange(exchange);
    admin.declareBinding(BindingBuilder.bind(queue).to(exchange).with("order.#"));
    SimpleMessageListenerContainer container = new SimpleMessageListenerContainer();
    container.setRecoveryInterval(100);
    // A container acknowledges when its listener has returned. With a prefetch of one, a delivery shows that the broker
    // has the ack of the one before; and the message that is in the listener when the connection goes has none.
    container.setPrefetchCount(1);
    CompletableFuture<Void> lost = new CompletableFuture<>();
    listen(container, queue, message -> {
      String body = text(message.getBody());
      received.add(message.getMessageProperties().isRedelivered() ? body + ", again" : body);
      if (body.equals("during a loss")) {
        lost.orTimeout(PATIENCE, TimeUnit.SECONDS).join();
      }
    });
    template.convertAndSend(exchange.getName(), "order.1", "before");
    assertEquals("before", next());
    assertThrows(AmqpIOException.class, () -> admin.declareQueue(new Queue(queue.getName(), true)));
    template.convertAndSend(exchange.getName(), "order.2", "after a refusal");
    assertEquals("after a refusal", next());
    template.convertAndSend(exchange.getName(), "order.3", "during a loss");
    assertEquals("during a loss", next());
    connections.resetConnection();
    lost.complete(null);
    assertEquals("during a loss, again", next());
    template.convertAndSend(exchange.getName(), "order.4", "after a loss");
    assertEquals("after a loss", next());
  }
}
