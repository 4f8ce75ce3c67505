//! Runs futures in virtual time, on one thread and in a fixed order.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use bindproxy_core::time::Tick;
use parking_lot::Mutex;

type Task = Pin<Box<dyn Future<Output = ()>>>;

/// A clock that jumps to the next event.
pub(super) struct Timeline {
    now: Cell<Tick>,
    number: Cell<u64>,
    sleeping: RefCell<BTreeMap<(Tick, u64), Waker>>,
    begun: RefCell<Vec<Task>>,
}

/// Puts a task back into the queue.
struct Resume {
    task: u64,
    ready: Arc<Mutex<VecDeque<u64>>>,
}

impl Wake for Resume {
    fn wake(self: Arc<Self>) {
        self.ready.lock().push_back(self.task);
    }
}

impl Timeline {
    pub(super) fn starting(now: Tick) -> Self {
        Self { now: now.into(), number: 0.into(), sleeping: RefCell::default(), begun: RefCell::default() }
    }

    pub(super) fn now(&self) -> Tick {
        self.now.get()
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.begun.borrow_mut().push(Box::pin(task));
    }

    pub(super) async fn sleep(&self, time: Duration) {
        let until = self.now().after(time);
        poll_fn(|context| {
            if self.now() >= until {
                return Poll::Ready(());
            }
            self.sleeping.borrow_mut().insert((until, self.next_number()), context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Runs all tasks until `end`, or until `is_over` returns true.
    pub(super) fn run(&self, end: Tick, is_over: impl Fn() -> bool) {
        let ready = Arc::new(Mutex::new(VecDeque::new()));
        let mut tasks: BTreeMap<u64, Task> = BTreeMap::new();
        while !is_over() {
            for task in self.begun.take() {
                let number = self.next_number();
                tasks.insert(number, task);
                ready.lock().push_back(number);
            }
            let next = ready.lock().pop_front();
            if let Some(number) = next {
                let waker = Waker::from(Arc::new(Resume { task: number, ready: ready.clone() }));
                let task = tasks.get_mut(&number);
                if task.is_some_and(|task| task.as_mut().poll(&mut Context::from_waker(&waker)).is_ready()) {
                    tasks.remove(&number);
                }
                continue;
            }
            let woken = self.sleeping.borrow_mut().pop_first();
            match woken {
                Some(((at, _), waker)) if at <= end => {
                    self.now.set(at);
                    waker.wake();
                }
                Some(_) | None => return,
            }
        }
    }

    fn next_number(&self) -> u64 {
        self.number.replace(self.number.get() + 1)
    }
}
