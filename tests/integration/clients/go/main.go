// A program that test_languages.py directs. It links the code generated from kv.proto beside
// etcd's client, which has a kv.proto too.
package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/protobuf/proto"

	"player/kvd/kvpb"
)

const kindRequest, kindHello = 1, 4

type header struct {
	Size        uint32
	Kind, Flags uint8
	_           uint16
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func exchange(conn net.Conn, kind uint8, request, reply proto.Message) {
	body := must(proto.Marshal(request))
	head := header{Size: uint32(len(body)), Kind: kind}
	check(binary.Write(conn, binary.LittleEndian, head))
	must(conn.Write(body))
	check(binary.Read(conn, binary.LittleEndian, &head))
	check(proto.Unmarshal(must(io.ReadAll(io.LimitReader(conn, int64(head.Size)))), reply))
}

func put(address, key string) {
	conn := must(net.Dial("tcp", address))
	defer conn.Close()
	exchange(conn, kindHello, &kvpb.Hello{ProtocolVersion: 1}, &kvpb.HelloReply{})
	command := &kvpb.Request_Put{Put: &kvpb.Put{Key: []byte(key), Value: []byte("go")}}
	var reply kvpb.Reply
	exchange(conn, kindRequest, &kvpb.Request{Id: 1, Command: command}, &reply)
	fmt.Println(reply.Code, reply.Revision)
}

// hold announces that it is this program's turn, and waits for a line.
func hold() {
	fmt.Println("holds")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))
}

func main() {
	verb, address, name := os.Args[1], os.Args[2], os.Args[3]
	ctx := context.Background()
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{address}}))
	session := must(concurrency.NewSession(client))
	mutex, election := concurrency.NewMutex(session, name), concurrency.NewElection(session, name)
	switch verb {
	case "put":
		put(address, name)
	case "lock":
		check(mutex.Lock(ctx))
		hold()
		check(mutex.Unlock(ctx))
	case "elect":
		check(election.Campaign(ctx, "go"))
		hold()
		check(election.Resign(ctx))
	case "leader":
		fmt.Println(string(must(election.Leader(ctx)).Kvs[0].Value))
	}
}
