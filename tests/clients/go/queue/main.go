// The load of the benchmark's queue scenarios: members of a share group that accept every record.
//
// The members join at once, and begin to fetch at the end of the standard input. The program prints its measurements as JSON.
// It fails if a record arrives twice, or if the broker rejects an acknowledgement.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"io"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tally counts the distinct records of all members.
type tally struct {
	sync.Mutex
	seen                   map[int32][]bool
	wanted, records, bytes int
}

// add returns whether all records have arrived.
func (t *tally) add(fetches kgo.Fetches) bool {
	t.Lock()
	defer t.Unlock()
	fetches.EachPartition(func(partition kgo.FetchTopicPartition) {
		check(partition.Err)
		if t.seen[partition.Partition] == nil {
			t.seen[partition.Partition] = make([]bool, t.wanted)
		}
		seen := t.seen[partition.Partition]
		for _, record := range partition.Records {
			if seen[record.Offset] {
				log.Fatalf("offset %d of partition %d arrived twice", record.Offset, record.Partition)
			}
			seen[record.Offset] = true
			t.records++
			t.bytes += len(record.Value)
		}
	})
	return t.records == t.wanted
}

func main() {
	brokers, topic, group := flag.String("brokers", "", ""), flag.String("topic", "", ""), flag.String("group", "", "")
	members, records := flag.Int("members", 1, ""), flag.Int("records", 1, "the number of records in the topic")
	flag.Parse()
	// The client shares the processors with the broker, so trade memory for CPU time.
	debug.SetGCPercent(400)
	clients := make([]*kgo.Client, *members)
	for at := range clients {
		// Like Java's share consumer, a member fetches only when it polls. A fetch can still overtake the member's
		// acknowledgements, and Kafka then waits for its timeout. The short timeout keeps those pauses out of the comparison.
		client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(*brokers, ",")...), kgo.ShareGroup(*group), kgo.ConsumeTopics(*topic),
			kgo.MaxConcurrentFetches(0), kgo.FetchMaxWait(10*time.Millisecond),
			// With the default of 50 MiB, Kafka needs several times the CPU for a backlog.
			kgo.FetchMaxBytes(1<<20),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { check(results.Error()) }))
		check(err)
		clients[at] = client
	}
	_, err := io.ReadAll(os.Stdin)
	check(err)

	counted := tally{seen: map[int32][]bool{}, wanted: *records}
	running, finish := context.WithCancel(context.Background())
	defer finish()
	began, cpuBefore := time.Now(), cpuSeconds()
	var workers sync.WaitGroup
	for _, client := range clients {
		workers.Go(func() {
			// Each poll accepts the records of the previous one.
			for fetches := client.PollFetches(running); running.Err() == nil; fetches = client.PollFetches(running) {
				if counted.add(fetches) {
					finish()
				}
			}
			client.MarkAcks(kgo.AckAccept)
			check(client.FlushAcks(context.Background()))
			client.Close()
		})
	}
	// The time ends with the last record, because the last acknowledgements wait for fetches that find nothing.
	<-running.Done()
	seconds := time.Since(began).Seconds()
	workers.Wait()
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"messages": counted.records, "bytes": counted.bytes, "seconds": seconds, "client_cpu_s": cpuSeconds() - cpuBefore}))
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
