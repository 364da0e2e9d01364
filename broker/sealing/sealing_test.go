package sealing

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// id is that of a queue.
type id uint64

// masterOf makes a Master of keys that are so many times the same octet.
func masterOf(t testing.TB, octets ...byte) *Master {
	t.Helper()
	text := ""
	for _, octet := range octets {
		text += base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{octet}, keySize)) + "\n"
	}
	m, err := NewMaster(context.Background(), "here", func(context.Context) ([]byte, error) { return []byte(text), nil })
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// opened gives the keys of a vhost that has one.
func opened(t testing.TB, s Service, name string) (*VHost, []topology.VHostKey) {
	t.Helper()
	editor, err := topology.Open(context.Background(), meta.NewMemory(nil, 0), topology.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v := newVHost(name, New(Env{Catalog: editor.Catalog}))
	keys := []topology.VHostKey{keyOf(t, s, name)}
	if err := v.open(context.Background(), s, keys); err != nil {
		t.Fatal(err)
	}
	return v, keys
}

func keyOf(t testing.TB, s Service, vhost string) topology.VHostKey {
	t.Helper()
	key, err := NewKey(context.Background(), s, vhost, nil)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// sealedWith is the number of the key that has sealed a record.
func sealedWith(record []byte) uint32 {
	return binary.LittleEndian.Uint32(record[message.FixedSize:])
}

func sampleMessage(i int) *message.Message {
	return &message.Message{
		Priority: message.NoPriority, Exchange: []byte("x"), RoutingKey: []byte("key"),
		Props: []byte("\x00\x00"), Body: fmt.Appendf(nil, "a secret body %d", i),
	}
}

// record gives the record of a message that is published to some queues.
func record(m *message.Message, sealer message.Sealer, queues ...id) []byte {
	m.Sealer = sealer
	message.Bind(m, queues)
	data := message.AppendRecord(nil, m)
	if len(data) != m.Length() {
		panic("another length than was said")
	}
	return data
}

// TestWhatIsSealedIsOpened by whoever has the keys, and says nothing to others.
func TestWhatIsSealedIsOpened(t *testing.T) {
	v, _ := opened(t, masterOf(t, 1), "v")
	sealer, opener := v.Sealer(), v.Opener()
	for i := range 3 * nonceBlock {
		m := sampleMessage(i)
		data := record(m, sealer, 7, 8)
		if bytes.Contains(data, []byte("secret")) || message.Parse(data, &message.Message{}) == nil {
			t.Fatalf("it can be read: %q", data)
		}
		var got message.Message
		if err := opener.Parse(data, 8, &got); err != nil {
			t.Fatal(err)
		}
		if string(got.Body) != string(m.Body) || string(got.Props) != string(m.Props) || string(got.RoutingKey) != "key" || got.Flags != 0 {
			t.Fatalf("%+v", got)
		}
	}
}

// TestEveryChangedBitIsNoticed, wherever it is, and so is a message in a queue that it was not for.
func TestEveryChangedBitIsNoticed(t *testing.T) {
	master := masterOf(t, 1)
	v, _ := opened(t, master, "v")
	data := record(sampleMessage(1), v.Sealer(), 7)
	opener := v.Opener()
	var got message.Message
	for bit := range 8 * len(data) {
		data[bit/8] ^= 1 << (bit % 8)
		if err := opener.Parse(data, 7, &got); err == nil {
			t.Fatalf("bit %d was changed, and nobody notices", bit)
		}
		data[bit/8] ^= 1 << (bit % 8)
	}
	if err := opener.Parse(data, 7, &got); err != nil {
		t.Fatal(err)
	}
	if err := opener.Parse(data, 8, &got); !errors.Is(err, ErrChanged) {
		t.Errorf("another queue has it: %v", err)
	}
	if err := opener.Parse(record(sampleMessage(1), nil, 7), 7, &got); !errors.Is(err, ErrChanged) {
		t.Errorf("somebody has put a clear message there: %v", err)
	}
	other, _ := opened(t, master, "w")
	if err := other.Opener().Parse(data, 7, &got); err == nil {
		t.Errorf("another vhost opens it")
	}
	many := make([]id, message.QueuesMax+1)
	if err := opener.Parse(record(sampleMessage(1), v.Sealer(), many...), 99, &got); err != nil {
		t.Errorf("one that names no queues: %v", err)
	}
}

// TestNoNumberComesTwice, whoever seals at the same time, and however many periods that takes.
func TestNoNumberComesTwice(t *testing.T) {
	v, _ := opened(t, masterOf(t, 1), "v")
	var all sync.WaitGroup
	var mu sync.Mutex
	seen, twice := map[string]bool{}, 0
	for range 8 {
		all.Go(func() {
			sealer := v.Sealer()
			for i := range 5 * nonceBlock {
				if i%1500 == 0 { // the period is over sooner
					v.period.Load().next.Add(periodMax / 8)
				}
				mark := string(sealer.Next())
				mu.Lock()
				if seen[mark] {
					twice++
				}
				seen[mark] = true
				mu.Unlock()
			}
		})
	}
	all.Wait()
	if twice > 0 {
		t.Errorf("%d of %d came twice", twice, len(seen)+twice)
	}
	for mark := range seen {
		if n := binary.LittleEndian.Uint32([]byte(mark[len(periodName{}):])); n >= periodMax {
			t.Fatalf("a period goes on to nonce %d", n)
		}
	}
}

// TestANewKeySeals, and the one before still opens.
func TestANewKeySeals(t *testing.T) {
	master := masterOf(t, 1)
	v, keys := opened(t, master, "v")
	sealer, opener := v.Sealer(), v.Opener()
	old := record(sampleMessage(1), sealer, 7)
	second := keyOf(t, master, "v")
	if err := v.open(context.Background(), master, append(keys, second)); err != nil {
		t.Fatal(err)
	}
	young := record(sampleMessage(2), sealer, 7)
	var got message.Message
	for _, data := range [][]byte{old, young} {
		if err := opener.Parse(data, 7, &got); err != nil {
			t.Fatal(err)
		}
	}
	if sealedWith(old) != keys[0].Number || sealedWith(young) != second.Number {
		t.Errorf("sealed with %d and %d, the keys are %d and %d", sealedWith(old), sealedWith(young), keys[0].Number, second.Number)
	}
}

// TestMasterKeys are read in all the ways there are, and a lost one is named.
func TestMasterKeys(t *testing.T) {
	ctx := context.Background()
	first := masterOf(t, 1)
	wrapped, by, err := first.Wrap(ctx, "v", "", []byte("a key"))
	if err != nil {
		t.Fatal(err)
	}
	if key, err := masterOf(t, 2, 1).Unwrap(ctx, "v", wrapped, by); err != nil || string(key) != "a key" {
		t.Errorf("after a change of the master key: %q, %v", key, err)
	}
	if _, err := masterOf(t, 2).Unwrap(ctx, "v", wrapped, by); !errors.Is(err, ErrLost) || !strings.Contains(err.Error(), by) {
		t.Errorf("a lost master key: %v", err)
	}
	if _, err := first.Unwrap(ctx, "w", wrapped, by); !errors.Is(err, ErrChanged) {
		t.Errorf("another vhost's key: %v", err)
	}
	for text, fine := range map[string]bool{
		strings.Repeat("k", 32):        true,
		strings.Repeat("k", 31) + "\n": true, // an octet like any other
		"":                             false,
		"password":                     false,
		strings.Repeat("\x00", 32):     false,
		base64.StdEncoding.EncodeToString(make([]byte, 16)): false,
	} {
		if _, err := parseMaster([]byte(text)); (err == nil) != fine {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// TestAMasterKeyFromAnyEditor is the same key. A raw key may begin like a byte order mark.
func TestAMasterKeyFromAnyEditor(t *testing.T) {
	raw := "\xff\xfe" + strings.Repeat("k", 30)
	want, err := parseMaster([]byte(raw))
	if err != nil {
		t.Fatal(err)
	}
	line := base64.StdEncoding.EncodeToString([]byte(raw)) + "\r\n"
	for _, text := range []string{line, "\ufeff" + line, "\xfe\xff" + strings.TrimSuffix(strings.ReplaceAll(line, "", "\x00"), "\x00")} {
		if got, err := parseMaster([]byte(text)); err != nil || len(got) != 1 || got[0].name != want[0].name {
			t.Errorf("%q: %d keys, %v", text, len(got), err)
		}
	}
}

func BenchmarkSealAndOpen(b *testing.B) {
	v, _ := opened(b, masterOf(b, 1), "v")
	for _, size := range []int{16, 1024} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			sealer, opener := v.Sealer(), v.Opener()
			m := sampleMessage(1)
			m.Body, m.Sealer = make([]byte, size), sealer
			var data []byte
			var got message.Message
			b.ReportAllocs()
			for b.Loop() {
				message.Bind(m, []id{7})
				data = message.AppendRecord(data[:0], m)
				if err := opener.Parse(data, 7, &got); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// TestOldRecordsAreSealedAnew where they lie: with the newest key, for the same queues, as long as they were. What is clear, or new, or damaged stays.
func TestOldRecordsAreSealedAnew(t *testing.T) {
	master := masterOf(t, 1)
	first, second := keyOf(t, master, "v"), keyOf(t, master, "v")
	v := newVHost("v", New(Env{Catalog: encryptedVHosts(t, master).Catalog}))
	seal := func(i int, keys ...topology.VHostKey) []byte {
		t.Helper()
		if err := v.open(context.Background(), master, keys); err != nil {
			t.Fatal(err)
		}
		return record(sampleMessage(i), v.Sealer(), 7, 8)
	}
	damaged := seal(0, first)
	damaged[len(damaged)-1] ^= 1
	list := [][]byte{seal(0, first), record(sampleMessage(1), nil), damaged, seal(3, first, second), seal(4, first)}
	seal(0, first, second)
	var data []byte
	for _, one := range list {
		data = append(binary.LittleEndian.AppendUint32(data, uint32(len(one))), one...)
	}
	r := &Renewer{old: map[uint32]*renewed{first.Number: {v.Opener(), v.Sealer()}}}
	if !r.Records(data) || r.Renewed != 2 || r.Left != 1 || r.Records(data) || r.Records(data[:10:10]) {
		t.Errorf("%d were sealed anew, %d left", r.Renewed, r.Left)
	}
	for i, one := range list {
		now := data[lengthPrefix : lengthPrefix+len(one)]
		data = data[lengthPrefix+len(one):]
		if i == 1 || i == 2 {
			if !bytes.Equal(now, one) {
				t.Errorf("record %d has changed", i)
			}
			continue
		}
		var m message.Message
		if err := v.Opener().Parse(now, 8, &m); err != nil || sealedWith(now) != second.Number || string(m.Body) != string(sampleMessage(i).Body) {
			t.Errorf("record %d: %v, key %d, %q", i, err, sealedWith(now), m.Body)
		}
		if err := v.Opener().Parse(now, 9, &m); !errors.Is(err, ErrChanged) {
			t.Errorf("record %d is for other queues now: %v", i, err)
		}
	}
}

// TestAClosedVHostIsNotSealedAnew, and nobody is told that it is.
func TestAClosedVHostIsNotSealedAnew(t *testing.T) {
	ctx, master := context.Background(), masterOf(t, 1)
	editor, err := topology.Open(ctx, meta.NewMemory(nil, 0), topology.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for name, by := range map[string]Service{"open": master, "closed": masterOf(t, 2)} {
		keys := []topology.VHostKey{keyOf(t, by, name), keyOf(t, by, name)}
		_, err := editor.PutVHost(ctx, name, nil)
		if err := errors.Join(err, editor.ReplaceVHostKeys(ctx, name, func([]topology.VHostKey) []topology.VHostKey { return keys })); err != nil {
			t.Fatal(err)
		}
	}
	k := New(Env{Service: master, Catalog: editor.Catalog})
	k.look(ctx, map[string]time.Time{})
	want := map[string]uint32{"open": editor.Catalog().VHost("open").Keys[1].Number}
	if got := k.Renewer().Newest; !maps.Equal(got, want) {
		t.Errorf("it is for %v, want %v", got, want)
	}
}

// TestAnIdleOpenerKeepsNoLargeBody: it could keep the memory alarm raised, which blocks the message that would displace it.
func TestAnIdleOpenerKeepsNoLargeBody(t *testing.T) {
	v, _ := opened(t, masterOf(t, 1), "v")
	opener, m := v.Opener(), sampleMessage(1)
	for i := range 2 {
		m.Body = bytes.Repeat([]byte{byte(i)}, 2*openedKept)
		var got message.Message
		if err := opener.Parse(record(m, v.Sealer(), 7), 7, &got); err != nil || !bytes.Equal(got.Body, m.Body) {
			t.Fatalf("the body differs: %v", err)
		}
		memory := weak.Make(&got.Body[0])
		if runtime.GC(); memory.Value() != nil {
			t.Error("the body is still in memory")
		}
	}
	runtime.KeepAlive(opener)
}
