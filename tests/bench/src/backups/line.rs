//! A long line: a TCP relay that delays data without limiting throughput, and counts HTTP requests. Not every kernel has netem.
//!
//! The relay only copies whole buffers, so it needs no optimized build.

use lab::Stopwatch;
use parking_lot::Mutex;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

const ROUND_TRIP: Duration = Duration::from_millis(30);
const BUFFER_SIZE: usize = 256 << 10;
/// The buffers in flight in each direction of a connection: enough for gigabytes a second.
const MAX_IN_FLIGHT: usize = 1024;
/// The methods of restic's REST protocol.
const REQUEST_STARTS: [&[u8]; 4] = [b"GET /", b"HEAD /", b"POST /", b"DELETE /"];

#[derive(Default)]
pub struct Traffic {
    pub requests: usize,
    /// In both directions.
    pub bytes: usize,
}

#[derive(Clone, Default)]
pub struct Line(Arc<Mutex<Traffic>>);

impl Line {
    /// Relays to `server`, in the calling thread's network namespace, until the process ends.
    pub fn start(listener: TcpListener, server: SocketAddr) -> Self {
        let line = Self::default();
        let relay = line.clone();
        thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let relay = relay.clone();
                // After an error, the client sees a closed connection and reports that.
                thread::spawn(move || relay.connect(&client, server));
            }
        });
        line
    }

    /// The traffic since the last call.
    pub fn take_traffic(&self) -> Traffic {
        std::mem::take(&mut *self.0.lock())
    }

    fn connect(&self, client: &TcpStream, server: SocketAddr) -> io::Result<()> {
        // TCP's handshake.
        wait(Stopwatch::now(), ROUND_TRIP);
        let server = TcpStream::connect(server)?;
        client.set_nodelay(true)?;
        server.set_nodelay(true)?;
        thread::scope(|scope| {
            scope.spawn(|| self.forward(client, &server));
            self.forward(&server, client);
        });
        Ok(())
    }

    fn forward(&self, mut from: &TcpStream, mut to: &TcpStream) {
        let (sender, in_flight) = mpsc::sync_channel::<(Stopwatch, Vec<u8>)>(MAX_IN_FLIGHT);
        thread::scope(|scope| {
            scope.spawn(move || {
                for (sent, data) in in_flight {
                    wait(sent, ROUND_TRIP / 2);
                    if to.write_all(&data).is_err() {
                        break;
                    }
                }
                let _ = to.shutdown(Shutdown::Write);
            });
            let mut buffer = vec![0; BUFFER_SIZE];
            while let Ok(length @ 1..) = from.read(&mut buffer) {
                let data = &buffer[..length];
                self.count(data);
                if sender.send((Stopwatch::now(), data.to_vec())).is_err() {
                    break;
                }
            }
            drop(sender);
        });
    }

    /// The clients speak HTTP/1.1 without pipelining, so each request starts a read. Bodies are encrypted, and don't look like requests.
    fn count(&self, data: &[u8]) {
        let mut traffic = self.0.lock();
        traffic.requests += usize::from(REQUEST_STARTS.iter().any(|start| data.starts_with(start)));
        traffic.bytes += data.len();
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the relay has its own threads, and no runtime to block"
)]
fn wait(since: Stopwatch, delay: Duration) {
    thread::sleep(delay.saturating_sub(since.elapsed()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_on_one_connection_are_relayed_and_counted() {
        let [near, far] = ["127.0.0.1:0"; 2].map(|address| TcpListener::bind(address).unwrap());
        let mut client = TcpStream::connect(near.local_addr().unwrap()).unwrap();
        let line = Line::start(near, far.local_addr().unwrap());
        let (mut server, _) = far.accept().unwrap();
        for sent in [b"POST /a", b"content", b"HEAD /a"] {
            let mut received = [0; 7];
            client.write_all(sent).unwrap();
            server.read_exact(&mut received).unwrap();
            assert_eq!(&received, sent);
        }
        server.write_all(b"done").unwrap();
        drop(server);
        assert_eq!(io::read_to_string(client).unwrap(), "done");
        let traffic = line.take_traffic();
        assert_eq!((traffic.requests, traffic.bytes), (2, 25));
        assert_eq!(line.take_traffic().requests, 0);
    }
}
