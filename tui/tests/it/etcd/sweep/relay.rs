//! TCP relays that can be cut. A cut holds data back and delivers it later, as a network does.

use std::{
    io::{Read as _, Write as _},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

/// Whether a driver or a member is cut off.
pub(super) type Cut = Arc<AtomicBool>;

/// The senders that a relay recognises, each by a text in its requests.
pub(super) type Senders = Vec<(String, Cut)>;

/// Relays the connections of `listener` to `target`, except while `cut` or their sender's is set.
pub(super) fn start(listener: TcpListener, target: SocketAddr, cut: Cut, senders: Senders) {
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let Ok(far) = TcpStream::connect(target) else { continue };
            let sender = Arc::new(OnceLock::new());
            let back = (far.try_clone().unwrap(), near.try_clone().unwrap(), Vec::new());
            for (from, to, senders) in [(near, far, senders.clone()), back] {
                let (cut, sender) = (Arc::clone(&cut), Arc::clone(&sender));
                thread::spawn(move || copy(from, to, &cut, &sender, &senders));
            }
        }
    });
}

fn copy(
    mut from: TcpStream,
    mut to: TcpStream,
    cut: &Cut,
    sender: &OnceLock<Cut>,
    senders: &Senders,
) {
    to.set_nodelay(true).unwrap_or_default();
    let mut buffer = vec![0; 16 << 10];
    loop {
        let length = from.read(&mut buffer).unwrap_or(0);
        let data = &buffer[..length];
        if sender.get().is_none() && !senders.is_empty() {
            let text = String::from_utf8_lossy(data);
            if let Some((_, cut)) = senders.iter().find(|(mark, _)| text.contains(mark)) {
                sender.get_or_init(|| Arc::clone(cut));
            }
        }
        while sender.get().into_iter().chain([cut]).any(|it| it.load(Ordering::SeqCst)) {
            thread::sleep(Duration::from_millis(50));
        }
        if length == 0 || to.write_all(data).is_err() {
            return to.shutdown(Shutdown::Write).unwrap_or_default();
        }
    }
}
