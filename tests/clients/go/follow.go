package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// follow reads and commits until the standard input is closed.
func follow(bootstrap, topic, group string, settings []string) {
	options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.HeartbeatInterval(500 * time.Millisecond), kgo.FetchMaxWait(500 * time.Millisecond)}
	if slices.Contains(settings, "group.protocol=consumer") {
		options = append(options, kgo.ServerSideBalancer())
	}
	cl := client(bootstrap, options...)
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	for ctx.Err() == nil {
		records := cl.PollFetches(ctx).Records()
		for _, record := range records {
			fmt.Println("read", record.Partition, record.Offset)
		}
		if len(records) > 0 && cl.CommitRecords(context.Background(), records...) == nil {
			for _, record := range records {
				fmt.Println("committed", record.Partition, record.Offset)
			}
		}
		cl.AllowRebalance()
	}
	cl.Close()
}
