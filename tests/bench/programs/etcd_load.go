// Usage: etcd_load HOST:PORT put|get
//
// Sends a request for each key through etcd's own client, and prints the requests per second.
// The goroutines share one client, as in an application. Gets are linearizable, and need the puts.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const goroutines, keys, valueBytes = 64, 16000, 256

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]})
	check(err)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	values := make([]byte, keys*valueBytes)
	_, err = rand.Read(values)
	check(err)
	send := func(number int) {
		key := fmt.Sprintf("k%012d", number)
		if os.Args[2] == "put" {
			_, err := client.Put(ctx, key, string(values[number*valueBytes:][:valueBytes]))
			check(err)
		} else if reply, err := client.Get(ctx, key); err != nil || reply.Count != 1 {
			log.Fatalf("get %s has found no value: %v", key, err)
		}
	}
	send(0) // connects

	var running sync.WaitGroup
	began := time.Now()
	for first := 0; first < goroutines; first++ {
		running.Add(1)
		go func(number int) {
			defer running.Done()
			for ; number < keys; number += goroutines {
				send(number)
			}
		}(first)
	}
	running.Wait()
	fmt.Println(keys / time.Since(began).Seconds())
}
