// go-redis, for pub/sub only: see tests/support/redis/cluster_players.py.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"sync"

	"gopkg.in/redis.v5"
)

const script = "return redis.call('publish', ARGV[1], ARGV[2])"

type client struct {
	*redis.ClusterClient
	// The cluster client of Debian's version cannot subscribe. Later ones use one node for all names.
	node *redis.Client
}

var clients sync.Map

func listen(name string, subscribe func(...string) (*redis.PubSub, error), words []string) error {
	subscriber, err := subscribe(words...)
	for i := 0; i < len(words) && err == nil; i++ {
		_, err = subscriber.Receive()
	}
	if err != nil {
		return err
	}
	go func() {
		for {
			message, err := subscriber.ReceiveMessage()
			if err != nil {
				panic(err)
			}
			fmt.Println(name, "heard", message.Channel, message.Payload)
		}
	}()
	return nil
}

func run(name, verb string, words []string) (any, error) {
	if verb == "open" {
		for i, port := range words {
			words[i] = "127.0.0.1:" + port
		}
		clients.Store(name, client{
			redis.NewClusterClient(&redis.ClusterOptions{Addrs: words}),
			redis.NewClient(&redis.Options{Addr: words[0]})})
		return nil, nil
	}
	stored, _ := clients.Load(name)
	c := stored.(client)
	switch verb {
	case "publish":
		return c.Publish(words[0], words[1]).Result()
	case "script":
		return c.Eval(script, words[:1], words[1], words[2]).Result()
	case "subscribe":
		return nil, listen(name, c.node.Subscribe, words)
	case "psubscribe":
		return nil, listen(name, c.node.PSubscribe, words)
	default:
		return nil, fmt.Errorf("unknown verb %q", verb)
	}
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go func(words []string) {
			if result, err := run(words[1], words[2], words[3:]); err != nil {
				fmt.Printf("%s error %q\n", words[0], err)
			} else {
				fmt.Println(words[0], "ok", result)
			}
		}(strings.Fields(lines.Text()))
	}
}
