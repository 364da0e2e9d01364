package session

import (
	"errors"
	"reflect"
	"runtime"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/protocol"
)

// entries counts what the maps of the node's writers and their channels hold.
func (n *node) entries() (count int) {
	inMaps := func(of any) {
		for _, field := range reflect.ValueOf(of).Elem().Fields() {
			if field.Kind() == reflect.Map {
				count += field.Len()
			}
		}
	}
	n.env.Registry.Each(func(s *Session) {
		done := make(chan struct{})
		s.writer.box.order(func(w *writer) {
			defer close(done)
			inMaps(w)
			for _, o := range w.channels {
				inMaps(o)
			}
		})
		<-done
	})
	return count
}

// TestAConnectionKeepsNothingOfWhatIsOver, for it may stay open for months.
func TestAConnectionKeepsNothingOfWhatIsOver(t *testing.T) {
	polling := func(settle func(*amqp.Channel, *amqp.Delivery) error) func(*node, *amqp.Channel) error {
		return func(_ *node, ch *amqp.Channel) error {
			err := ch.Publish("", "q", false, false, amqp.Publishing{})
			d, _, failed := ch.Get("q", false)
			return errors.Join(err, failed, settle(ch, &d))
		}
	}
	for name, round := range map[string]func(*node, *amqp.Channel) error{
		"get and ack":     polling(func(_ *amqp.Channel, d *amqp.Delivery) error { return d.Ack(false) }),
		"get and reject":  polling(func(_ *amqp.Channel, d *amqp.Delivery) error { return d.Reject(false) }),
		"get and requeue": polling(func(_ *amqp.Channel, d *amqp.Delivery) error { return d.Nack(true, true) }),
		"get and recover": polling(func(ch *amqp.Channel, _ *amqp.Delivery) error { return ch.Recover(true) }), //nolint:staticcheck // clients still send it
		"consume and cancel": func(_ *node, ch *amqp.Channel) error {
			_, err := ch.Consume("q", "tag", false, false, false, false, nil)
			return errors.Join(err, ch.Cancel("tag", false))
		},
		"an exclusive queue that is deleted from elsewhere": func(n *node, ch *amqp.Channel) error {
			if _, err := ch.QueueDeclare("mine", false, false, true, false, nil); err != nil {
				return err
			}
			return n.editor.DeleteQueue(t.Context(), "/", "mine", n.editor.Catalog().VHost("/").Queue("mine").ID, nil)
		},
	} {
		n := newNode(t)
		ch := n.channel()
		_, err := ch.QueueDeclare("q", true, false, false, false, nil)
		for i := 0; i < 4*pruneLeast && err == nil; i++ {
			err = round(n, ch)
		}
		if count := n.entries(); err != nil || count > 2*pruneLeast {
			t.Errorf("%s: %d entries, %v", name, count, err)
		}
	}
}

// TestABodyThatIsTooLargeTakesNoMemory, also not with the immediate bit, whose refusal comes first and only after the body.
func TestABodyThatIsTooLargeTakesNoMemory(t *testing.T) {
	const size = 16<<20 + 1
	p := newNode(t).pipe(0)
	content := protocol.AppendContent(nil, 1, (&protocol.PropertyList{}).Append(nil), make([]byte, size), 131072)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	p.send(1, &protocol.BasicPublish{Immediate: true})
	p.write(content)
	refusal := want[*protocol.ConnectionClose](p)
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; refusal.ReplyCode != protocol.CodeNotImplemented || taken > size/2 {
		t.Errorf("%+v, after allocating %d bytes", refusal, taken)
	}
}
