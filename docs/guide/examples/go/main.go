// Configuration, a lock and a rate limit on kvd, with etcd's client and redigo.
// See docs/guide/go.md.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const usage = `usage: demo config CLIENT_ADDRESSES   prints each version of the keys under config/
       demo lock CLIENT_ADDRESSES     takes turns with other workers
       demo limit REDIS_ADDRESSES     admits or denies the user of each input line`

func main() {
	err := errors.New(usage)
	if len(os.Args) == 3 {
		addresses := strings.Split(os.Args[2], ",")
		switch os.Args[1] {
		case "config":
			err = repeat(addresses, printConfig)
		case "lock":
			err = repeat(addresses, takeTurn)
		case "limit":
			err = admitLines(addresses)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// repeat runs task again and again, until SIGINT or SIGTERM.
func repeat(endpoints []string, task func(context.Context, *clientv3.Client) error) error {
	client, err := connect(endpoints)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for ctx.Err() == nil {
		if err := task(ctx, client); err != nil && ctx.Err() == nil {
			log.Print(err)
			time.Sleep(200 * time.Millisecond)
		}
	}
	return nil
}

func printConfig(ctx context.Context, client *clientv3.Client) error {
	return watchConfig(ctx, client, "config/", func(config map[string]string) {
		fmt.Println(config)
	})
}

func takeTurn(ctx context.Context, client *clientv3.Client) error {
	return withLock(ctx, client, "report", func(token int64, isOwner clientv3.Cmp) error {
		fmt.Println("locked", token)
		time.Sleep(300 * time.Millisecond) // the work
		_, err := fenced(ctx, client, isOwner, clientv3.OpPut("last-report", fmt.Sprint(token)))
		if err == nil {
			fmt.Println("wrote", token)
		}
		return err
	})
}

func admitLines(addresses []string) error {
	pool := newPool(addresses)
	defer pool.Close()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		switch allowed, wait, err := allow(pool, lines.Text()); {
		case err != nil:
			fmt.Println("unknown:", err)
		case allowed:
			fmt.Println("allowed")
		default:
			fmt.Println("denied for", wait)
		}
	}
	return lines.Err()
}
