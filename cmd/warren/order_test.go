package main

import (
	"fmt"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestAQuestionFindsWhatWasPublishedBeforeIt on the same channel, also while a node has yet to find the leader of the queue's group.
func TestAQuestionFindsWhatWasPublishedBeforeIt(t *testing.T) {
	const queues = 18 // three in each group
	counts := []func(ch *amqp.Channel, name string) (int, error){
		func(ch *amqp.Channel, name string) (int, error) {
			d, _, err := ch.Get(name, true)
			return len(d.Body), err
		},
		func(ch *amqp.Channel, name string) (int, error) { return ch.QueuePurge(name, false) },
		func(ch *amqp.Channel, name string) (int, error) { return ch.QueueDelete(name, false, false, false) },
	}
	for i, p := range startTrio(t).nodes {
		ch := p.channel()
		for k := range queues {
			name := fmt.Sprint("q", i, "-", k)
			_, err := ch.QueueDeclare(name, true, false, false, false, nil)
			must(t, err)
			must(t, ch.Publish("", name, false, false, amqp.Publishing{Body: []byte("1")}))
			if n, err := counts[i](ch, name); n != 1 || err != nil {
				t.Errorf("question %d finds %d messages in queue %d: %v", i, n, k, err)
			}
		}
	}
}
