//! The latency driver's event loop, which serves all connections on one thread.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use strandline_bench::{Connection, Outcome, now_ms};

use crate::marks::Marks;
use crate::options::Options;
use crate::produce::{Requests, check_response};
use crate::schedule::{Nanos, Schedule};
use crate::window::SendWindow;

/// Largest latency that the histograms can record.
const MAX_LATENCY: Nanos = 600_000_000_000;
/// Maximum request size, equal to librdkafka's default `batch.size`.
const MAX_REQUEST_BYTES: u64 = 1_000_000;

/// Results of a run. The histograms are in nanoseconds.
#[derive(Debug)]
pub(crate) struct Measurements {
    pub(crate) latency: Histogram<u64>,
    /// Send delays caused by the driver itself.
    pub(crate) late: Histogram<u64>,
    /// Number of requests. Like `records`, it includes the warm-up.
    pub(crate) requests: u64,
    pub(crate) records: u64,
    /// Time from the start of the schedule to the last response.
    pub(crate) seconds: f64,
}

/// A connection with its send window and correlation ids.
struct Worker {
    connection: Connection,
    window: SendWindow,
    next_partition: u32,
    next_correlation: i32,
    next_response: i32,
}

/// Runs the whole schedule. Fails on an error response, a lost connection or a timeout.
pub(crate) fn run(options: &Options) -> Outcome<Measurements> {
    let schedule = Schedule::new(
        options.rate,
        options.size,
        options.connections,
        options.warm_seconds,
        options.seconds,
    );
    let mut workers = (0..options.connections)
        .map(|number| worker(options, schedule, number))
        .collect::<Outcome<Vec<_>>>()?;
    let mut requests = Requests::new(&options.topic, options.size as usize, options.acks);
    let mut measurements = Measurements {
        latency: Histogram::new_with_bounds(1, MAX_LATENCY, 3)?,
        late: Histogram::new_with_bounds(1, MAX_LATENCY, 3)?,
        requests: 0,
        records: 0,
        seconds: 0.0,
    };
    let deadline = options.limit_seconds * 1_000_000_000;
    let mut marks = Marks::open(options.mark_over_ms)?;
    let mut read_buffer = Connection::read_buffer();
    let started = Instant::now();
    loop {
        for worker in &mut workers {
            worker.send_due(
                started,
                &mut requests,
                options.partitions,
                &mut measurements,
            )?;
        }
        if workers.iter().all(|worker| worker.window.is_done()) {
            measurements.seconds = started.elapsed().as_secs_f64();
            return Ok(measurements);
        }
        let now = since(started);
        if now > deadline {
            return Err("timed out waiting for responses".into());
        }
        let ready = wait(&workers, now)?;
        for (worker, flags) in workers.iter_mut().zip(ready) {
            if flags.contains(PollFlags::OUT) {
                worker.connection.flush()?;
            }
            if flags.intersects(PollFlags::IN | PollFlags::HUP | PollFlags::ERR) {
                worker.connection.receive(&mut read_buffer)?;
                worker.handle_responses(started, &mut measurements, marks.as_mut())?;
            }
        }
    }
}

fn worker(options: &Options, schedule: Schedule, number: u32) -> Outcome<Worker> {
    let max_records = MAX_REQUEST_BYTES / u64::from(options.size);
    Ok(Worker {
        connection: Connection::open(options.broker)?,
        window: SendWindow::new(number, schedule, options.in_flight, max_records),
        next_partition: number % options.partitions,
        next_correlation: 0,
        next_response: 0,
    })
}

fn since(started: Instant) -> Nanos {
    started.elapsed().as_nanos() as Nanos
}

/// Waits up to one second until a socket is ready or a record is due.
fn wait(workers: &[Worker], now: Nanos) -> Outcome<Vec<PollFlags>> {
    let next = workers.iter().filter_map(|w| w.window.next_send_at()).min();
    let nanos = next.map_or(Nanos::MAX, |at| at.saturating_sub(now));
    let timeout = Timespec::try_from(Duration::from_nanos(nanos.min(1_000_000_000)))?;
    let mut sockets: Vec<_> = workers
        .iter()
        .map(|w| PollFd::new(&w.connection, w.connection.interest()))
        .collect();
    match poll(&mut sockets, Some(&timeout)) {
        Ok(_) | Err(rustix::io::Errno::INTR) => {}
        Err(e) => return Err(e.into()),
    }
    Ok(sockets.iter().map(PollFd::revents).collect())
}

impl Worker {
    fn send_due(
        &mut self,
        started: Instant,
        requests: &mut Requests,
        partitions: u32,
        measurements: &mut Measurements,
    ) -> Outcome<()> {
        while let Some((sent, late)) = self.window.next(since(started)) {
            let correlation = self.next_correlation;
            let frame = requests.frame(correlation, self.next_partition, sent.count, now_ms())?;
            self.connection.send(frame)?;
            self.next_correlation += 1;
            self.next_partition = (self.next_partition + 1) % partitions;
            measurements.requests += 1;
            measurements.records += sent.count;
            measurements.late.saturating_record(late.max(1));
        }
        Ok(())
    }

    fn handle_responses(
        &mut self,
        started: Instant,
        measurements: &mut Measurements,
        mut marks: Option<&mut Marks>,
    ) -> Outcome<()> {
        while let Some(frame) = self.connection.next_frame()? {
            let now = since(started);
            check_response(frame, self.next_response)?;
            self.next_response += 1;
            let sent = self.window.on_response(now).ok_or("unexpected response")?;
            for latency in self.window.latencies(sent, now) {
                measurements.latency.saturating_record(latency.max(1));
                if let Some(marks) = &mut marks {
                    marks.on_response(latency)?;
                }
            }
        }
        Ok(())
    }
}
