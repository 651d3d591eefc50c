package main

import (
	"time"

	"github.com/gomodule/redigo/redis"
)

// allow admits ten requests of a user at once, and then ten in an hour.
func allow(pool *redis.Pool, user string) (allowed bool, wait time.Duration, err error) {
	conn := pool.Get()
	defer conn.Close()
	reply, err := redis.Int64s(conn.Do("CL.THROTTLE", "limit:"+user, 9, 10, 3600))
	if err != nil {
		return false, 0, err
	}
	if reply[0] == 0 {
		return true, 0, nil
	}
	return false, time.Duration(reply[3]) * time.Second, nil
}
