// Reads a history of tests/lib/replay_history.py from its start, with the default settings of a client.
//
//	bench-replay franz-go|kafka-go BOOTSTRAP TOPIC PARTITIONS RECORDS_PER_PARTITION
//
// It fails unless each record arrives once and in order, and prints its times as JSON.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

type replay struct {
	bootstrap        string
	topic            string
	partitions       int
	partitionRecords int64
	firstRecord      sync.Once
	firstRecordAt    time.Time
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func number(text string) int64 {
	value, err := strconv.ParseInt(text, 10, 64)
	must(err)
	return value
}

func main() {
	if len(os.Args) != 6 {
		must(fmt.Errorf("usage: bench-replay franz-go|kafka-go BOOTSTRAP TOPIC PARTITIONS RECORDS_PER_PARTITION"))
	}
	run := &replay{bootstrap: os.Args[2], topic: os.Args[3], partitions: int(number(os.Args[4])), partitionRecords: number(os.Args[5])}
	began := time.Now()
	switch os.Args[1] {
	case "franz-go":
		run.withFranzGo()
	case "kafka-go":
		run.withKafkaGo()
	default:
		must(fmt.Errorf("unknown client %s", os.Args[1]))
	}
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"messages":       run.records(),
		"seconds":        time.Since(began).Seconds(),
		"first_record_s": run.firstRecordAt.Sub(began).Seconds(),
	}))
}

func (run *replay) records() int64 {
	return int64(run.partitions) * run.partitionRecords
}

func (run *replay) check(partition int, expected, offset int64, value []byte) {
	if expected == 0 {
		run.firstRecord.Do(func() { run.firstRecordAt = time.Now() })
	}
	if stamp := int(binary.BigEndian.Uint32(value)); offset != expected || stamp != partition {
		must(fmt.Errorf("partition %d: offset %d with the stamp %d, instead of offset %d", partition, offset, stamp, expected))
	}
}

func (run *replay) withFranzGo() {
	client, err := kgo.NewClient(kgo.SeedBrokers(run.bootstrap), kgo.ConsumeTopics(run.topic))
	must(err)
	expected := make([]int64, run.partitions)
	for left := run.records(); left > 0; {
		fetches := client.PollFetches(context.Background())
		must(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			run.check(int(record.Partition), expected[record.Partition], record.Offset, record.Value)
			expected[record.Partition]++
			left--
		})
	}
}

// A reader of kafka-go has one partition, and a connection of its own.
func (run *replay) withKafkaGo() {
	var readers sync.WaitGroup
	for partition := range run.partitions {
		readers.Go(func() {
			reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{run.bootstrap}, Topic: run.topic, Partition: partition})
			for expected := range run.partitionRecords {
				message, err := reader.FetchMessage(context.Background())
				must(err)
				run.check(partition, expected, message.Offset, message.Value)
			}
		})
	}
	readers.Wait()
}
