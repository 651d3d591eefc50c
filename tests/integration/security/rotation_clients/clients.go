// go-redis and etcd's client. test_rotation_clients.py describes the variables and the output.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"gopkg.in/redis.v5"
)

const pace = 10 * time.Millisecond

func repeat(name string, write func(key string) error) {
	for i := 0; ; i++ {
		if err := write(fmt.Sprintf("%s:%d", name, i%16)); err != nil {
			fmt.Printf("%s failed %q\n", name, err)
		} else {
			fmt.Println(name, "acknowledged")
		}
		time.Sleep(pace)
	}
}

// Debian's go-redis sends no name, so it is the user default.
func openRedis(address, password string) redis.Cmdable {
	if os.Getenv("SHARDED") != "" {
		// As in later versions. Each try with a wrong password takes a second.
		return redis.NewClusterClient(
			&redis.ClusterOptions{Addrs: []string{address}, Password: password, MaxRedirects: 3})
	}
	return redis.NewClient(&redis.Options{Addr: address, Password: password})
}

func main() {
	password := os.Getenv("PASSWORD")
	client := openRedis("127.0.0.1:"+os.Getenv("REDIS_PORT"), password)
	go repeat("go-redis", func(key string) error { return client.Incr(key).Err() })

	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: []string{os.Getenv("ENDPOINT")}, Username: "shop", Password: password})
	if err != nil {
		panic(err)
	}
	repeat("etcd", func(key string) error {
		_, err := etcd.Put(context.Background(), "home/"+key, "value")
		return err
	})
}
