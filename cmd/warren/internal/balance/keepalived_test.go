package balance

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestPairsHaveRoutersOfTheirOwn: balancers tell addresses that move apart by a number. Two pairs on a network must not share one, and partners have to agree.
func TestPairsHaveRoutersOfTheirOwn(t *testing.T) {
	for addresses, want := range map[string]string{
		"10.0.0.100/24,10.0.0.101/24":             "[100 101]",
		"10.0.0.102/24,10.0.0.103/24":             "[102 103]",
		"10.0.0.255/16,10.0.1.255/16,10.0.2.0/16": "[255 1 2]",
		"fd00::a:1/64,fd00::b:1/64":               "[1 2]",
	} {
		for number := 1; number <= 2; number++ {
			k := Keepalived{Interface: "eth0", Number: number, Addresses: strings.Split(addresses, ",")}
			config, err := k.Config()
			if err != nil {
				t.Fatal(err)
			}
			var routers []string
			for _, m := range regexp.MustCompile(`virtual_router_id (\d+)`).FindAllStringSubmatch(config, -1) {
				routers = append(routers, m[1])
			}
			if got := fmt.Sprint(routers); got != want {
				t.Errorf("%s, balancer %d: %s, want %s", addresses, number, got, want)
			}
		}
	}
}

func TestAddressesThatCannotWorkAreRefused(t *testing.T) {
	for want, k := range map[string]Keepalived{
		"twice":              {Addresses: []string{"10.0.0.1/24", "10.0.0.1/24"}},
		"both IPv6":          {Addresses: []string{"10.0.0.1/24", "fd00::1/64"}, Peers: []string{"10.0.0.2"}},
		"the other balancer": {Addresses: []string{"10.0.0.1/24"}, Peers: []string{"b2"}},
	} {
		k.Number = 1
		if _, err := k.Config(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", k, err)
		}
	}
}
