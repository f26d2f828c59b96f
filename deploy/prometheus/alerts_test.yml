# Each test checks that an alert is silent at first and fires later. Series have one value per minute.
rule_files: [alerts.yml]
evaluation_interval: 10s
tests:
  - name: "OfflinePartitions: every node reports the same count"
    interval: 1m
    input_series:
      - {series: 'strandline_offline_partitions{job="strandline",instance="a"}', values: 0 2x5}
      - {series: 'strandline_offline_partitions{job="strandline",instance="b"}', values: 0 2x5}
    alert_rule_test:
      - {alertname: StrandlineOfflinePartitions, eval_time: 1m}
      - alertname: StrandlineOfflinePartitions
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical}
            exp_annotations:
              summary: 2 partitions have no leader
              runbook_url: docs/operations/alerts.md#strandlineofflinepartitions
  - name: "UnservedPartitions: opening a new partition is no alert"
    interval: 1m
    input_series:
      - {series: 'strandline_unserved_partitions{job="strandline",instance="a"}', values: 9 0 2x5}
    alert_rule_test:
      - {alertname: StrandlineUnservedPartitions, eval_time: 2m}
      - alertname: StrandlineUnservedPartitions
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical, instance: a}
            exp_annotations:
              summary: a cannot serve 2 partitions that it leads
              runbook_url: docs/operations/alerts.md#strandlineunservedpartitions
  - name: "UnderMinIsr: each leader reports its own partitions"
    interval: 1m
    input_series:
      - {series: 'strandline_under_min_isr_partitions{job="strandline",instance="a"}', values: 0 1x5}
      - {series: 'strandline_under_min_isr_partitions{job="strandline",instance="b"}', values: 0 2x5}
    alert_rule_test:
      - {alertname: StrandlineUnderMinIsr, eval_time: 1m}
      - alertname: StrandlineUnderMinIsr
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical}
            exp_annotations:
              summary: 3 partitions reject producers with acks=all
              runbook_url: docs/operations/alerts.md#strandlineunderminisr
  - name: "ActiveControllers: a failover is no alert"
    interval: 1m
    input_series:
      - {series: 'strandline_active_controller{job="strandline",instance="a"}', values: 1 0x9}
      - {series: 'strandline_active_controller{job="strandline",instance="b"}', values: 0 0 1 1 0x5}
    alert_rule_test:
      - {alertname: StrandlineActiveControllers, eval_time: 3m}
      - alertname: StrandlineActiveControllers
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical}
            exp_annotations:
              summary: The cluster has 0 active controllers instead of one
              runbook_url: docs/operations/alerts.md#strandlineactivecontrollers
  - name: "ActiveControllers: all nodes wait at their start"
    interval: 1m
    input_series:
      - {series: 'strandline_ready{job="strandline",instance="a"}', values: 0x5}
      - {series: 'strandline_ready{job="strandline",instance="b"}', values: 0x5}
    alert_rule_test:
      - alertname: StrandlineActiveControllers
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical}
            exp_annotations:
              summary: The cluster has 0 active controllers instead of one
              runbook_url: docs/operations/alerts.md#strandlineactivecontrollers
  - name: "BrokerMissing: a quick restart is no alert"
    interval: 1m
    input_series:
      - {series: 'strandline_fenced_brokers{job="strandline",instance="a"}', values: 0 1 0 1x5}
    alert_rule_test:
      - {alertname: StrandlineBrokerMissing, eval_time: 2m}
      - alertname: StrandlineBrokerMissing
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: 1 registered brokers have stopped or do not respond
              runbook_url: docs/operations/alerts.md#strandlinebrokermissing
  - name: "NodeDown: other jobs are ignored"
    interval: 1m
    input_series:
      - {series: 'up{job="strandline",instance="a"}', values: 1 0x5}
      - {series: 'up{job="other",instance="c"}', values: 0x6}
    alert_rule_test:
      - {alertname: StrandlineNodeDown, eval_time: 1m}
      - alertname: StrandlineNodeDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a}
            exp_annotations:
              summary: Prometheus cannot scrape a
              runbook_url: docs/operations/alerts.md#strandlinenodedown
  - name: "NoNodes: all nodes fail or disappear"
    interval: 1m
    input_series:
      - {series: 'up{job="strandline",instance="a"}', values: 0x9}
      - {series: 'up{job="strandline",instance="b"}', values: 1 1 1 stale}
    alert_rule_test:
      - {alertname: StrandlineNoNodes, eval_time: 2m}
      - alertname: StrandlineNoNodes
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus can scrape no Strandline node
              runbook_url: docs/operations/alerts.md#strandlinenonodes
  - name: "NodeNotReady: a node may catch up for a while"
    interval: 1m
    input_series:
      - {series: 'strandline_ready{job="strandline",instance="a"}', values: 0x20}
      - {series: 'strandline_ready{job="strandline",instance="b"}', values: 0x10 1x10}
    alert_rule_test:
      - {alertname: StrandlineNodeNotReady, eval_time: 14m}
      - alertname: StrandlineNodeNotReady
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a}
            exp_annotations:
              summary: a has not become ready
              runbook_url: docs/operations/alerts.md#strandlinenodenotready
  - name: "UnderReplicatedPartitions: a roll is no alert"
    interval: 1m
    input_series:
      - {series: 'strandline_under_replicated_partitions{job="strandline",instance="a"}', values: 4x3 0 4x9}
    alert_rule_test:
      - {alertname: StrandlineUnderReplicatedPartitions, eval_time: 8m}
      - alertname: StrandlineUnderReplicatedPartitions
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: 4 partitions have replicas that are out of sync
              runbook_url: docs/operations/alerts.md#strandlineunderreplicatedpartitions
  - name: "DiskSpaceLow: the fullest disk counts"
    interval: 1m
    input_series:
      - {series: 'strandline_disk_free_bytes{job="strandline",instance="a",directory="/x"}', values: 16 16 10x5}
      - {series: 'strandline_disk_size_bytes{job="strandline",instance="a",directory="/x"}', values: 100x7}
      - {series: 'strandline_disk_free_bytes{job="strandline",instance="a",directory="/y"}', values: 90x7}
      - {series: 'strandline_disk_size_bytes{job="strandline",instance="a",directory="/y"}', values: 100x7}
    alert_rule_test:
      - {alertname: StrandlineDiskSpaceLow, eval_time: 1m}
      - alertname: StrandlineDiskSpaceLow
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a}
            exp_annotations:
              summary: A disk of a has 10% free space
              runbook_url: docs/operations/alerts.md#strandlinediskspacelow
  - name: "DiskFull: a disk stays full"
    interval: 1m
    input_series:
      - {series: 'strandline_full_log_directories{job="strandline",instance="a"}', values: 0 1x5}
    alert_rule_test:
      - {alertname: StrandlineDiskFull, eval_time: 1m}
      - alertname: StrandlineDiskFull
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical, instance: a}
            exp_annotations:
              summary: A disk of a is full and rejects records
              runbook_url: docs/operations/alerts.md#strandlinediskfull
  - name: "BrokerUnhealthy: one fault lasts"
    interval: 1m
    input_series:
      - {series: 'strandline_broker_unhealthy{job="strandline",instance="a",reason="no_bucket"}', values: 0 1x5}
      - {series: 'strandline_broker_unhealthy{job="strandline",instance="a",reason="disk_hanging"}', values: 0 1 0x4}
    alert_rule_test:
      - {alertname: StrandlineBrokerUnhealthy, eval_time: 1m}
      - alertname: StrandlineBrokerUnhealthy
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a, reason: no_bucket}
            exp_annotations:
              summary: "a is unhealthy: no_bucket"
              runbook_url: docs/operations/alerts.md#strandlinebrokerunhealthy
  - name: "MetadataLogHanging: the hang lasts"
    interval: 1m
    input_series:
      - {series: 'strandline_metadata_log_hanging{job="strandline",instance="a"}', values: 0 1x5}
    alert_rule_test:
      - {alertname: StrandlineMetadataLogHanging, eval_time: 1m}
      - alertname: StrandlineMetadataLogHanging
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a}
            exp_annotations:
              summary: a cannot write its metadata log
              runbook_url: docs/operations/alerts.md#strandlinemetadataloghanging
  - name: "DiskFailed: fires at once"
    interval: 1m
    input_series:
      - {series: 'strandline_offline_log_directories{job="strandline",instance="a"}', values: 0 1}
    alert_rule_test:
      - {alertname: StrandlineDiskFailed, eval_time: 0m}
      - alertname: StrandlineDiskFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical, instance: a}
            exp_annotations:
              summary: A log directory of a has failed
              runbook_url: docs/operations/alerts.md#strandlinediskfailed
  - name: "BucketUnusable: only writes fail"
    interval: 1m
    input_series:
      - {series: 'strandline_store_unusable{job="strandline",instance="a",location="s3://b",access="read",cause="none"}', values: 0x3}
      - {series: 'strandline_store_unusable{job="strandline",instance="a",location="s3://b",access="write",cause="denied"}', values: _ 1 1 stale}
    alert_rule_test:
      - {alertname: StrandlineBucketUnusable, eval_time: 0m}
      - alertname: StrandlineBucketUnusable
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical, instance: a, location: "s3://b", access: write, cause: denied}
            exp_annotations:
              summary: "a cannot write the bucket s3://b: denied"
              runbook_url: docs/operations/alerts.md#strandlinebucketunusable
      - {alertname: StrandlineBucketUnusable, eval_time: 3m}
  - name: "BucketErrors: conflicts and rare timeouts are normal"
    interval: 1m
    input_series:
      - {series: 'strandline_store_requests_total{job="strandline",instance="a",outcome="conflict"}', values: 0+600x20}
      - {series: 'strandline_store_requests_total{job="strandline",instance="a",outcome="repeated"}', values: 0+600x20}
      - {series: 'strandline_store_requests_total{job="strandline",instance="a",outcome="timeout"}', values: 0+1x20}
      - {series: 'strandline_store_requests_total{job="strandline",instance="a",outcome="denied"}', values: 0x8 60+60x11}
    alert_rule_test:
      - {alertname: StrandlineBucketErrors, eval_time: 10m}
      - alertname: StrandlineBucketErrors
        eval_time: 18m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, outcome: denied}
            exp_annotations:
              summary: Requests to the object store fail with the outcome denied
              runbook_url: docs/operations/alerts.md#strandlinebucketerrors
  - name: "UploadsOverdue: a short backlog is no alert"
    interval: 1m
    input_series:
      - {series: 'strandline_tier_overdue_partitions{job="strandline",instance="a"}', values: 0 3x9}
    alert_rule_test:
      - {alertname: StrandlineUploadsOverdue, eval_time: 5m}
      - alertname: StrandlineUploadsOverdue
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: The uploads of 3 partitions are overdue
              runbook_url: docs/operations/alerts.md#strandlineuploadsoverdue
  - name: "ProducersThrottled: a short burst does not count"
    interval: 1m
    input_series:
      - {series: 'strandline_disk_throttle_seconds_total{job="strandline",instance="a"}', values: 0+50x15}
      - {series: 'strandline_disk_throttle_seconds_total{job="strandline",instance="b"}', values: 0 50x14}
    alert_rule_test:
      - {alertname: StrandlineProducersThrottled, eval_time: 5m}
      - alertname: StrandlineProducersThrottled
        eval_time: 14m
        exp_alerts:
          - exp_labels: {job: strandline, instance: a, severity: warning}
            exp_annotations:
              summary: a delays producers, because they are faster than the uploads
              runbook_url: docs/operations/alerts.md#strandlineproducersthrottled
  - name: "RecordsRefused: a disk stays above its watermark"
    interval: 1m
    input_series:
      - {series: 'strandline_refusing_partitions{job="strandline",instance="a"}', values: 0 2x5}
    alert_rule_test:
      - {alertname: StrandlineRecordsRefused, eval_time: 1m}
      - alertname: StrandlineRecordsRefused
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical}
            exp_annotations:
              summary: 2 replicas refuse records, because uploads fail or are too slow, and their disk is almost full
              runbook_url: docs/operations/alerts.md#strandlinerecordsrefused
  - name: "ProduceLatency: waiting fetches do not count"
    interval: 1m
    input_series:
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="a",le="0.1"}', values: 0+90x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="a",le="0.5"}', values: 0+100x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="a",le="+Inf"}', values: 0+100x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="b",le="0.1"}', values: 0+99x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="b",le="0.5"}', values: 0+100x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="b",le="+Inf"}', values: 0+100x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="b",api="Fetch",le="0.1"}', values: 0x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="b",api="Fetch",le="0.5"}', values: 0+100x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="b",api="Fetch",le="+Inf"}', values: 0+100x9}
    alert_rule_test:
      - {alertname: StrandlineProduceLatency, eval_time: 4m}
      - alertname: StrandlineProduceLatency
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a}
            exp_annotations:
              summary: More than 5 % of the produce requests to a take over 100 ms
              runbook_url: docs/operations/alerts.md#strandlineproducelatency
  - name: "ProduceLatency: replication through the bucket neither fires it nor hides slow direct topics"
    interval: 1m
    input_series:
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="only-bucket",api="Produce",le="0.1"}', values: 0x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="only-bucket",api="Produce",le="0.5"}', values: 0+100x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="only-bucket",api="Produce",le="+Inf"}', values: 0+100x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="only-bucket",le="0.1"}', values: 0x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="only-bucket",le="0.5"}', values: 0x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="only-bucket",le="+Inf"}', values: 0x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="both",api="Produce",le="0.1"}', values: 0+50x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="both",api="Produce",le="0.5"}', values: 0+100x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="both",api="Produce",le="+Inf"}', values: 0+100x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="both",le="0.1"}', values: 0+50x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="both",le="0.5"}', values: 0+50x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="both",le="+Inf"}', values: 0+50x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="slow",api="Produce",le="0.1"}', values: 0+40x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="slow",api="Produce",le="0.5"}', values: 0+100x9}
      - {series: 'strandline_request_duration_seconds_bucket{job="strandline",instance="slow",api="Produce",le="+Inf"}', values: 0+100x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="slow",le="0.1"}', values: 0+40x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="slow",le="0.5"}', values: 0+50x9}
      - {series: 'strandline_direct_produce_duration_seconds_bucket{job="strandline",instance="slow",le="+Inf"}', values: 0+50x9}
    alert_rule_test:
      - alertname: StrandlineProduceLatency
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: slow}
            exp_annotations:
              summary: More than 5 % of the produce requests to slow take over 100 ms
              runbook_url: docs/operations/alerts.md#strandlineproducelatency
  - name: "LackingReplicas: each node reports the whole cluster, and a replacement has time to join"
    interval: 1m
    input_series:
      - {series: 'strandline_partitions_lacking_replicas{job="strandline",instance="a"}', values: 0 4x40}
      - {series: 'strandline_partitions_lacking_replicas{job="strandline",instance="b"}', values: 0 4x40}
    alert_rule_test:
      - {alertname: StrandlineLackingReplicas, eval_time: 25m}
      - alertname: StrandlineLackingReplicas
        eval_time: 35m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: 4 partitions have fewer replicas than intended
              runbook_url: docs/operations/alerts.md#strandlinelackingreplicas
  - name: "ConsumerLag: a group that lost its members counts, but an abandoned one does not"
    interval: 1m
    input_series:
      - {series: 'strandline_group_lag_seconds{job="strandline",instance="a",group="crashed",topic="t",partition="0"}', values: 0 900x9}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="crashed"}', values: 2 0x9}
      - {series: 'strandline_group_lag_seconds{job="strandline",instance="a",group="abandoned",topic="t",partition="0"}', values: 9000x10}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="abandoned"}', values: 0x10}
      - {series: 'strandline_group_lag_seconds{job="strandline",instance="a",group="strandline-copy-t-0",topic="t",partition="0"}', values: 9000x10}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="strandline-copy-t-0"}', values: 1 0x9}
    alert_rule_test:
      - {alertname: StrandlineConsumerLag, eval_time: 5m}
      - alertname: StrandlineConsumerLag
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, group: crashed, topic: t}
            exp_annotations:
              summary: Group crashed lags by 15m 0s in t
              runbook_url: docs/operations/alerts.md#strandlineconsumerlag
  - name: "ConsumerLag: a group that assigns its partitions counts for a day after its last commit"
    interval: 1m
    input_series:
      - {series: 'strandline_group_lag_seconds{job="strandline",instance="a",group="flink",topic="t",partition="0"}', values: 900x10}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="flink"}', values: 0x10}
      - {series: 'strandline_group_idle_seconds{job="strandline",instance="a",group="flink"}', values: 30x10}
      - {series: 'strandline_group_lag_seconds{job="strandline",instance="a",group="old",topic="t",partition="0"}', values: 90000x10}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="old"}', values: 0x10}
      - {series: 'strandline_group_idle_seconds{job="strandline",instance="a",group="old"}', values: 90000x10}
    alert_rule_test:
      - alertname: StrandlineConsumerLag
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, group: flink, topic: t}
            exp_annotations:
              summary: Group flink lags by 15m 0s in t
              runbook_url: docs/operations/alerts.md#strandlineconsumerlag
  - name: "ConsumerWithoutCommit: a group that hangs in all partitions or in a growing one, but not one with a quiet partition"
    interval: 1m
    input_series:
      - {series: 'strandline_group_uncommitted_records{job="strandline",instance="a",group="hung",topic="t",partition="0"}', values: 500x20}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="hung"}', values: 1x20}
      - {series: 'strandline_group_uncommitted_records{job="strandline",instance="a",group="partly",topic="t",partition="0"}', values: 0+1x20}
      - {series: 'strandline_group_committed_offset{job="strandline",instance="a",group="partly",topic="t",partition="1"}', values: 7x20}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="partly"}', values: 1x20}
      - {series: 'strandline_group_uncommitted_records{job="strandline",instance="a",group="quiet",topic="t",partition="0"}', values: 500x20}
      - {series: 'strandline_group_committed_offset{job="strandline",instance="a",group="quiet",topic="t",partition="1"}', values: 7x20}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="quiet"}', values: 1x20}
      - {series: 'strandline_group_uncommitted_records{job="strandline",instance="a",group="empty",topic="t",partition="0"}', values: 0x20}
      - {series: 'strandline_group_members{job="strandline",instance="a",group="empty"}', values: 1x20}
    alert_rule_test:
      - {alertname: StrandlineConsumerWithoutCommit, eval_time: 14m}
      - alertname: StrandlineConsumerWithoutCommit
        eval_time: 18m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, group: hung, topic: t}
            exp_annotations:
              summary: Group hung has committed no offset in partitions of t with 500 records
              runbook_url: docs/operations/alerts.md#strandlineconsumerwithoutcommit
          - exp_labels: {job: strandline, severity: warning, group: partly, topic: t}
            exp_annotations:
              summary: Group partly has committed no offset in partitions of t with 18 records
              runbook_url: docs/operations/alerts.md#strandlineconsumerwithoutcommit
  - name: "RecoveryPointStale: the export has stopped"
    interval: 1m
    input_series:
      - {series: 'strandline_recovery_cut_age_seconds{job="strandline",instance="a"}', values: 20 600x9}
    alert_rule_test:
      - {alertname: StrandlineRecoveryPointStale, eval_time: 5m}
      - alertname: StrandlineRecoveryPointStale
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: A rebuild from the bucket would lose the last 10m 0s
              runbook_url: docs/operations/alerts.md#strandlinerecoverypointstale
  - name: "UploadsPaused: a paused topic counts, but one without tiering does not"
    interval: 1m
    input_series:
      - {series: 'strandline_unprotected_age_seconds{job="strandline",instance="a",topic="t",reason="uploads_paused"}', values: 20 600x9}
      - {series: 'strandline_unprotected_age_seconds{job="strandline",instance="a",topic="u",reason="not_tiered"}', values: 600x10}
    alert_rule_test:
      - {alertname: StrandlineUploadsPaused, eval_time: 5m}
      - alertname: StrandlineUploadsPaused
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, topic: t}
            exp_annotations:
              summary: A rebuild from the bucket would lose the last 10m 0s of t
              runbook_url: docs/operations/alerts.md#strandlineuploadspaused
  - name: "DeadLettersFailing: lasting failures count, but a single one does not"
    interval: 1m
    input_series:
      - {series: 'strandline_share_dead_letter_errors_total{job="strandline",instance="a"}', values: 0+10x10}
      - {series: 'strandline_share_dead_letter_errors_total{job="strandline",instance="b"}', values: 0 1x9}
    alert_rule_test:
      - {alertname: StrandlineDeadLettersFailing, eval_time: 5m}
      - alertname: StrandlineDeadLettersFailing
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a}
            exp_annotations:
              summary: a cannot write the dead letters of a share group
              runbook_url: docs/operations/alerts.md#strandlinedeadlettersfailing
  - name: "HangingTransaction: a transaction stays open"
    interval: 1m
    input_series:
      - {series: 'strandline_partitions_with_late_transactions{job="strandline",instance="a"}', values: 0 2x9}
    alert_rule_test:
      - {alertname: StrandlineHangingTransaction, eval_time: 5m}
      - alertname: StrandlineHangingTransaction
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: A hanging transaction blocks 2 partitions
              runbook_url: docs/operations/alerts.md#strandlinehangingtransaction
  - name: "DamageFound: a repair within minutes raises no alert"
    interval: 1m
    input_series:
      - {series: 'strandline_damage_findings{job="strandline",instance="a",place="bucket"}', values: 0 2x9}
      - {series: 'strandline_damage_findings{job="strandline",instance="b",place="disk"}', values: 0 1 1 0x7}
    alert_rule_test:
      - alertname: StrandlineDamageFound
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical, instance: a}
            exp_annotations:
              summary: a has no intact copy of 2 damaged ranges or objects
              runbook_url: docs/operations/alerts.md#strandlinedamagefound
  - name: "ScrubOverdue: a broker without a scrub raises no alert"
    interval: 1m
    input_series:
      - {series: 'strandline_scrub_last_full_pass_timestamp_seconds{job="strandline",instance="a"}', values: -2591910x70}
      - {series: 'strandline_scrub_last_full_pass_timestamp_seconds{job="strandline",instance="b"}', values: 0x70}
    alert_rule_test:
      - {alertname: StrandlineScrubOverdue, eval_time: 60m}
      - alertname: StrandlineScrubOverdue
        eval_time: 65m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a}
            exp_annotations:
              summary: The scrub on a has not finished a pass for 30 days
              runbook_url: docs/operations/alerts.md#strandlinescruboverdue
  - name: "CertificateExpiring: a certificate of 90 days is renewed just after two thirds"
    interval: 1m
    input_series:
      - {series: 'strandline_tls_certificate_expiry_timestamp_seconds{job="strandline",instance="a",listener="SSL"}', values: 2592000x3 7776000x3}
      - {series: 'strandline_tls_certificate_overdue_timestamp_seconds{job="strandline",instance="a",listener="SSL"}', values: 1481143x3 6665143x3}
    alert_rule_test:
      - {alertname: StrandlineCertificateExpiring, eval_time: 3m}
      - {alertname: StrandlineCertificateExpiring, eval_time: 5m}
  - name: "CertificateExpiring: a certificate of one day is renewed with 72 minutes left"
    interval: 1m
    input_series:
      - {series: 'strandline_tls_certificate_expiry_timestamp_seconds{job="strandline",instance="a",listener="SSL"}', values: 4500x3 86400x3}
      - {series: 'strandline_tls_certificate_overdue_timestamp_seconds{job="strandline",instance="a",listener="SSL"}', values: 1044x3 82944x3}
    alert_rule_test:
      - {alertname: StrandlineCertificateExpiring, eval_time: 3m}
      - {alertname: StrandlineCertificateExpiring, eval_time: 5m}
  - name: "CertificateExpiring: a certificate of one day is renewed too late"
    interval: 1m
    input_series:
      - {series: 'strandline_tls_certificate_expiry_timestamp_seconds{job="strandline",instance="a",listener="SSL"}', values: 3546x3 86400x3}
      - {series: 'strandline_tls_certificate_overdue_timestamp_seconds{job="strandline",instance="a",listener="SSL"}', values: 90x3 82944x3}
    alert_rule_test:
      - {alertname: StrandlineCertificateExpiring, eval_time: 1m}
      - alertname: StrandlineCertificateExpiring
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a, listener: SSL}
            exp_annotations:
              summary: The certificate of listener SSL on a, or one of its issuers, expires soon and has not been renewed
              runbook_url: docs/operations/alerts.md#strandlinecertificateexpiring
      - {alertname: StrandlineCertificateExpiring, eval_time: 5m}
  - name: "CertificateExpiring: a node of the last release has 28 days and 90 seconds left"
    interval: 1m
    input_series:
      - {series: 'strandline_tls_certificate_expiry_timestamp_seconds{job="strandline",instance="a",listener="SSL"}', values: 2419290x5}
    alert_rule_test:
      - {alertname: StrandlineCertificateExpiring, eval_time: 1m}
      - alertname: StrandlineCertificateExpiring
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a, listener: SSL}
            exp_annotations:
              summary: The certificate of listener SSL on a, or one of its issuers, expires soon and has not been renewed
              runbook_url: docs/operations/alerts.md#strandlinecertificateexpiring
  - name: "TlsReloadFailed: only a lasting failure fires, until it ends"
    interval: 1m
    input_series:
      - {series: 'strandline_tls_reload_failed{job="strandline",instance="a",listener="SSL"}', values: 0 1x5 0}
      - {series: 'strandline_tls_reload_failed{job="strandline",instance="b",listener="SSL"}', values: 0 1 0 1x4}
    alert_rule_test:
      - {alertname: StrandlineTlsReloadFailed, eval_time: 5m}
      - alertname: StrandlineTlsReloadFailed
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a, listener: SSL}
            exp_annotations:
              summary: Listener SSL on a does not use its changed TLS files, and a restart can lock clients out
              runbook_url: docs/operations/alerts.md#strandlinetlsreloadfailed
      - {alertname: StrandlineTlsReloadFailed, eval_time: 7m}
  - name: "KeySetUnreadable: only a lasting failure fires, until it ends"
    interval: 1m
    input_series:
      - {series: 'strandline_sasl_key_set_unreadable{job="strandline",instance="a",listener="APPS"}', values: 0 1x15 0}
      - {series: 'strandline_sasl_key_set_unreadable{job="strandline",instance="b",listener="APPS"}', values: 0 1 0 1x14}
    alert_rule_test:
      - {alertname: StrandlineKeySetUnreadable, eval_time: 15m}
      - alertname: StrandlineKeySetUnreadable
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a, listener: APPS}
            exp_annotations:
              summary: Listener APPS on a cannot read its OAuth key set
              runbook_url: docs/operations/alerts.md#strandlinekeysetunreadable
      - {alertname: StrandlineKeySetUnreadable, eval_time: 17m}
  - name: "RestoreWaiting: the replicas of a partition do not add up"
    interval: 1m
    input_series:
      - {series: 'strandline_restore_waiting_partitions{job="strandline",instance="a"}', values: 0 2x9}
      - {series: 'strandline_restore_waiting_partitions{job="strandline",instance="b"}', values: 0 2x9}
    alert_rule_test:
      - {alertname: StrandlineRestoreWaiting, eval_time: 5m}
      - alertname: StrandlineRestoreWaiting
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical}
            exp_annotations:
              summary: At least 2 partitions have lost their logs, and wait for a restore
              runbook_url: docs/operations/alerts.md#strandlinerestorewaiting
  - name: "HarmfulLifecycleRules: one broker has seen the new rules"
    interval: 1m
    input_series:
      - {series: 'strandline_store_harmful_lifecycle_rules{job="strandline",instance="a"}', values: 0 2x5}
      - {series: 'strandline_store_harmful_lifecycle_rules{job="strandline",instance="b"}', values: 0 0x5}
    alert_rule_test:
      - {alertname: StrandlineHarmfulLifecycleRules, eval_time: 1m}
      - alertname: StrandlineHarmfulLifecycleRules
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical}
            exp_annotations:
              summary: 2 lifecycle rules of the bucket delete or archive the cluster's objects
              runbook_url: docs/operations/alerts.md#strandlineharmfullifecyclerules
  - name: "KeptCuts: only the cut coordinator counts them"
    interval: 1m
    input_series:
      - {series: 'strandline_recovery_kept_cuts{job="strandline",instance="a"}', values: 0 2x9}
      - {series: 'strandline_recovery_kept_cuts{job="strandline",instance="b"}', values: 0 0x9}
    alert_rule_test:
      - {alertname: StrandlineKeptCuts, eval_time: 5m}
      - alertname: StrandlineKeptCuts
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: 2 cuts are kept, because they have records that the cluster has lost
              runbook_url: docs/operations/alerts.md#strandlinekeptcuts
  - name: "WorkHalted: each kind of work has its own alert"
    interval: 1m
    input_series:
      - {series: 'strandline_halted_partitions{job="strandline",instance="a",work="export"}', values: 0 1x9}
      - {series: 'strandline_halted_partitions{job="strandline",instance="b",work="export"}', values: 0 2x9}
      - {series: 'strandline_halted_partitions{job="strandline",instance="b",work="restore"}', values: 0 0x9}
    alert_rule_test:
      - {alertname: StrandlineWorkHalted, eval_time: 1m}
      - alertname: StrandlineWorkHalted
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical, work: export}
            exp_annotations:
              summary: The export of 3 partitions has stopped, because it would have broken an invariant
              runbook_url: docs/operations/alerts.md#strandlineworkhalted
  - name: "ReplicationFallsBack: a lasting pause or frequent failures, but no single ones"
    interval: 1m
    input_series:
      - {series: 'strandline_parcels_paused{job="strandline",instance="a"}', values: 0 1 1 0 1x9}
      - {series: 'strandline_parcels_paused{job="strandline",instance="b"}', values: 0x12}
      - {series: 'strandline_parcels_paused{job="strandline",instance="c"}', values: 0 1 0x10}
      - {series: 'strandline_parcel_fallbacks_total{job="strandline",instance="b",reason="memory"}', values: 0+60x12}
      - {series: 'strandline_parcel_fallbacks_total{job="strandline",instance="c",reason="upload"}', values: 0+2x12}
    alert_rule_test:
      - {alertname: StrandlineReplicationFallsBack, eval_time: 4m}
      - alertname: StrandlineReplicationFallsBack
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: strandline, instance: a, severity: warning}
            exp_annotations:
              summary: a replicates directly between zones, because it cannot use the bucket for that
              runbook_url: docs/operations/alerts.md#strandlinereplicationfallsback
          - exp_labels: {job: strandline, instance: b, severity: warning}
            exp_annotations:
              summary: b replicates directly between zones, because it cannot use the bucket for that
              runbook_url: docs/operations/alerts.md#strandlinereplicationfallsback
  - name: "TableLostRows: the leaders' counts add up"
    interval: 1m
    input_series:
      - {series: 'strandline_table_lost_rows{job="strandline",instance="a",topic="t"}', values: 0 2x9}
      - {series: 'strandline_table_lost_rows{job="strandline",instance="b",topic="t"}', values: 0 3x9}
    alert_rule_test:
      - {alertname: StrandlineTableLostRows, eval_time: 5m}
      - alertname: StrandlineTableLostRows
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, topic: t, severity: warning}
            exp_annotations:
              summary: The table of t lacks 5 rows that have left the log
              runbook_url: docs/operations/alerts.md#strandlinetablelostrows
  - name: "CompactionAwaitsTable: a short wait is normal"
    interval: 1m
    input_series:
      - {series: 'strandline_log_cleaner_partitions_awaiting_table{job="strandline",instance="a"}', values: 2x40}
    alert_rule_test:
      - {alertname: StrandlineCompactionAwaitsTable, eval_time: 29m}
      - alertname: StrandlineCompactionAwaitsTable
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: strandline, instance: a, severity: warning}
            exp_annotations:
              summary: a cannot compact 2 partitions, because their tables are behind
              runbook_url: docs/operations/alerts.md#strandlinecompactionawaitstable
  - name: "LogsSetAside: the alert names the broker"
    interval: 1m
    input_series:
      - {series: 'strandline_stray_partitions{job="strandline",instance="a"}', values: 0 2x9}
      - {series: 'strandline_stray_partitions{job="strandline",instance="b"}', values: 0 0x9}
    alert_rule_test:
      - {alertname: StrandlineLogsSetAside, eval_time: 5m}
      - alertname: StrandlineLogsSetAside
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, instance: a}
            exp_annotations:
              summary: a has set 2 logs aside
              runbook_url: docs/operations/alerts.md#strandlinelogssetaside
  - name: "RecordsPastRetention: one alert names the topic, until its retention is raised"
    interval: 1m
    input_series:
      - {series: 'strandline_past_retention_age_seconds{job="strandline",instance="a",topic="orders"}', values: _ 2592000x2 stale}
      - {series: 'strandline_past_retention_age_seconds{job="strandline",instance="b",topic="orders"}', values: _ 864000x2 stale}
    alert_rule_test:
      - {alertname: StrandlineRecordsPastRetention, eval_time: 0m}
      - alertname: StrandlineRecordsPastRetention
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, topic: orders}
            exp_annotations:
              summary: orders receives records that are 30d 0h 0m 0s old, which is past its retention
              runbook_url: docs/operations/alerts.md#strandlinerecordspastretention
      - {alertname: StrandlineRecordsPastRetention, eval_time: 6m}
  - name: "ListenerExposed: one alert names the listener, until no broker reports it"
    interval: 1m
    input_series:
      - {series: 'strandline_listener_exposed{job="strandline",instance="a",listener="EXTERNAL"}', values: _ 1x2 stale}
      - {series: 'strandline_listener_exposed{job="strandline",instance="b",listener="EXTERNAL"}', values: _ 1x2 stale}
    alert_rule_test:
      - {alertname: StrandlineListenerExposed, eval_time: 0m}
      - alertname: StrandlineListenerExposed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning, listener: EXTERNAL}
            exp_annotations:
              summary: Listener EXTERNAL serves clients from public addresses without a login
              runbook_url: docs/operations/alerts.md#strandlinelistenerexposed
      - {alertname: StrandlineListenerExposed, eval_time: 6m}
  - name: "RetentionDiffers: a rolling restart is no alert"
    interval: 1m
    input_series:
      - {series: 'strandline_shorter_retention_brokers{job="strandline",instance="a"}', values: 0 2x64}
      - {series: 'strandline_shorter_retention_brokers{job="strandline",instance="b"}', values: 0 2x64}
    alert_rule_test:
      - {alertname: StrandlineRetentionDiffers, eval_time: 60m}
      - alertname: StrandlineRetentionDiffers
        eval_time: 62m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: 2 brokers have a shorter default retention than the one that applies
              runbook_url: docs/operations/alerts.md#strandlineretentiondiffers
  - name: "ImportLagging: the slowest broker counts"
    interval: 1m
    input_series:
      - {series: 'strandline_import_lag_seconds{job="strandline",instance="a"}', values: 0+60x14}
      - {series: 'strandline_import_lag_seconds{job="strandline",instance="b"}', values: 1x14}
    alert_rule_test:
      - {alertname: StrandlineImportLagging, eval_time: 10m}
      - alertname: StrandlineImportLagging
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: strandline, severity: warning}
            exp_annotations:
              summary: The import last had all records of its source 12m 0s ago
              runbook_url: docs/operations/alerts.md#strandlineimportlagging
  - name: "ImportStopped: the brokers' partitions add up"
    interval: 1m
    input_series:
      - {series: 'strandline_import_stopped_partitions{job="strandline",instance="a"}', values: 0 2x9}
      - {series: 'strandline_import_stopped_partitions{job="strandline",instance="b"}', values: 0 1x9}
    alert_rule_test:
      - {alertname: StrandlineImportStopped, eval_time: 5m}
      - alertname: StrandlineImportStopped
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: strandline, severity: critical}
            exp_annotations:
              summary: The import of 3 partitions has stopped
              runbook_url: docs/operations/alerts.md#strandlineimportstopped
