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

type handler struct {
	client  sarama.Client
	groupID string
}

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// A rebalance waits until ConsumeClaim returns.
func (h handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for last := range claim.Messages() {
		first := last.Offset
		fmt.Println("read", last.Partition, last.Offset)
		for len(claim.Messages()) > 0 {
			last = <-claim.Messages()
			fmt.Println("read", last.Partition, last.Offset)
		}
		mark := fmt.Sprint(session.MemberID(), session.GenerationID(), last.Offset)
		session.MarkMessage(last, mark)
		session.Commit()
		if h.isStored(last, mark) {
			for offset := first; offset <= last.Offset; offset++ {
				fmt.Println("committed", last.Partition, offset)
			}
		}
	}
	return nil
}

// isStored reads a commit back, because sarama's Commit has no result.
func (h handler) isStored(message *sarama.ConsumerMessage, mark string) bool {
	coordinator, err := h.client.Coordinator(h.groupID)
	if err != nil {
		return false
	}
	partitions := map[string][]int32{message.Topic: {message.Partition}}
	response, err := coordinator.FetchOffset(sarama.NewOffsetFetchRequest(h.client.Config().Version, h.groupID, partitions))
	if err != nil {
		return false
	}
	stored := response.GetBlock(message.Topic, message.Partition)
	return stored != nil && stored.Metadata == mark
}

func main() {
	bootstrap, topic, groupID := os.Args[1], os.Args[3], os.Args[4]
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Group.Session.Timeout = 45 * time.Second
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	config.Consumer.Offsets.AutoCommit.Enable = false
	client, err := sarama.NewClient(strings.Split(bootstrap, ","), config)
	if err != nil {
		log.Fatal(err)
	}
	group, err := sarama.NewConsumerGroupFromClient(groupID, client)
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
		if err := group.Consume(ctx, []string{topic}, handler{client, groupID}); err != nil {
			log.Print(err)
		}
	}
	if err := group.Close(); err != nil {
		log.Print(err)
	}
}
