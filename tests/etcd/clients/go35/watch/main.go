// Prints each new value of a key through etcd's Go client. The arguments are the address, user, password and key.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:2], Username: os.Args[2], Password: os.Args[3]})
	if err != nil {
		log.Fatal(err)
	}
	for response := range client.Watch(context.Background(), os.Args[4]) {
		if err := response.Err(); err != nil {
			log.Fatal(err)
		}
		for _, event := range response.Events {
			fmt.Printf("%s\n", event.Kv.Value)
		}
	}
	log.Fatal("the watch has ended")
}
