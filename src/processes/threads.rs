//! The only functions of this crate and of the real host that start threads or sleep. Threads run
//! in a different order each time, so a real run's journal records the order of their results.

use std::time::Duration;

#[expect(
    clippy::disallowed_methods,
    reason = "threads wait for sockets, disks and child processes; the journal records the order of the results"
)]
pub fn spawn(work: impl FnOnce() + Send + 'static) {
    std::thread::spawn(work);
}

#[expect(clippy::disallowed_methods, reason = "this host waits in real time")]
pub fn pause(span: Duration) {
    std::thread::sleep(span);
}

/// Runs `work` in a temporary thread and waits for it. Changes to the thread itself, for example to
/// its network namespace, end with the thread.
#[expect(clippy::disallowed_methods, reason = "the caller waits for the thread, so nothing runs concurrently")]
pub fn in_temporary_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(work).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Runs `work` for all items at once, each in a thread. The results are in the order of the items.
#[expect(clippy::disallowed_methods, reason = "the caller waits for all threads, and the order is fixed")]
pub fn for_all<I: Sync, T: Send>(items: &[I], work: impl Fn(&I) -> T + Sync) -> Vec<T> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = items.iter().map(|item| scope.spawn(|| work(item))).collect();
        threads.into_iter().map(|one| one.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}
