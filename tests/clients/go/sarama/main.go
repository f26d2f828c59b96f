// The sarama adapter. It has only the command `follow`, which ../../python/adapter.py describes.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

type handler struct{}

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println("read", message.Partition, message.Offset)
		session.MarkMessage(message, "")
	}
	return nil
}

func main() {
	bootstrap, topic, groupID := os.Args[1], os.Args[3], os.Args[4]
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Group.Session.Timeout = 45 * time.Second
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	group, err := sarama.NewConsumerGroup(strings.Split(bootstrap, ","), groupID, config)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	// Consume returns at each rebalance, and while the coordinator is down.
	for ctx.Err() == nil {
		if err := group.Consume(ctx, []string{topic}, handler{}); err != nil {
			log.Print(err)
		}
	}
	if err := group.Close(); err != nil {
		log.Print(err)
	}
}
