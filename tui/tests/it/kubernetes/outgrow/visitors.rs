//! Clients that keep placing orders at the application in the folder `shop`.

use std::{
    collections::BTreeSet,
    process::Command,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use crate::support::world::until_true;

/// The number of orders that show that the site works.
const ENOUGH: usize = 5;

#[derive(Default)]
struct Log {
    /// It stands for the DNS record.
    address: String,
    acknowledged: BTreeSet<String>,
    failures: Vec<String>,
}

/// They stop when this is dropped.
pub(super) struct Visitors(Arc<Mutex<Log>>);

impl Visitors {
    pub(super) fn start(address: &str) -> Self {
        let log = Arc::new(Mutex::new(Log { address: address.to_owned(), ..Log::default() }));
        let weak = Arc::downgrade(&log);
        thread::spawn(move || {
            for number in 1..u32::MAX {
                thread::sleep(Duration::from_millis(250));
                let Some(log) = weak.upgrade() else { return };
                let mut log = log.lock().unwrap();
                match order(&log.address, number) {
                    Ok(_) => drop(log.acknowledged.insert(number.to_string())),
                    Err(why) => log.failures.push(why),
                }
            }
        });
        Self(log)
    }

    pub(super) fn switch_to(&self, address: &str) {
        address.clone_into(&mut self.0.lock().unwrap().address);
    }

    /// Asserts that no request has failed so far, and that the next ones succeed.
    #[track_caller]
    pub(super) fn assert_served(&self) {
        self.wait_for_orders();
        let failures = self.0.lock().unwrap().failures.clone();
        assert_eq!(failures, [""; 0]);
    }

    /// Waits for the end of an expected outage.
    pub(super) fn recover(&self) {
        self.wait_for_orders();
        self.0.lock().unwrap().failures.clear();
    }

    fn wait_for_orders(&self) {
        let count = || self.0.lock().unwrap().acknowledged.len();
        let before = count();
        until_true("the site takes orders", || count() >= before + ENOUGH);
    }

    #[track_caller]
    pub(super) fn assert_no_order_is_lost(&self) {
        let log = self.0.lock().unwrap();
        let answer = order(&log.address, 0).unwrap();
        let (postgres, redis) = answer.split_once('\n').unwrap();

        for (database, numbers) in [("PostgreSQL", postgres), ("Redis", redis)] {
            let stored: BTreeSet<_> = numbers.split(' ').map(str::to_owned).collect();
            let lost = &log.acknowledged - &stored;
            assert!(lost.is_empty(), "{database} has lost {lost:?}");
        }
    }
}

pub(super) fn order(address: &str, number: u32) -> Result<String, String> {
    let url = format!("http://{address}/cgi-bin/order?{number}");
    let words = ["-fsS", "-m", "30", "-H", "Host: shop.test", &url];
    let done = Command::new("curl").args(words).output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if done.status.success() { Ok(text(&done.stdout)) } else { Err(text(&done.stderr)) }
}
