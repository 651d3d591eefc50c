package main

import (
	"time"

	"github.com/gomodule/redigo/redis"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const timeout = 2 * time.Second

func connect(endpoints []string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints:            endpoints,
		DialTimeout:          timeout,
		DialKeepAliveTime:    10 * time.Second, // the minimum of gRPC
		DialKeepAliveTimeout: timeout,
	})
}

// newPool connects to the first node that can serve a read.
func newPool(addresses []string) *redis.Pool {
	dial := func() (conn redis.Conn, err error) {
		for _, address := range addresses {
			conn, err = redis.Dial("tcp", address, redis.DialConnectTimeout(timeout),
				redis.DialReadTimeout(timeout), redis.DialWriteTimeout(timeout))
			if err != nil {
				continue
			}
			// A node without a quorum would still answer PING.
			if _, err = conn.Do("EXISTS", "limit:"); err == nil {
				return conn, nil
			}
			conn.Close()
		}
		return nil, err
	}
	return &redis.Pool{Dial: dial, MaxIdle: 16, MaxActive: 16, Wait: true}
}
