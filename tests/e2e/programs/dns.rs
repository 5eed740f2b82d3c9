//! A name server that answers each question for an IPv4 address with that of the lab's registry.

fn main() -> std::io::Result<()> {
    let socket = std::net::UdpSocket::bind(("0.0.0.0", 53))?;
    let mut buffer = [0; 1500];
    loop {
        let (length, from) = socket.recv_from(&mut buffer)?;
        let name = buffer[..length].iter().skip(12).position(|&byte| byte == 0);
        let Some(question) = name.and_then(|name| buffer[..length].get(..12 + name + 5)) else {
            continue;
        };
        let is_ipv4 = question.ends_with(&[0, 1, 0, 1]);
        let mut answer = question.to_vec();
        answer[2..12].copy_from_slice(&[0x81, 0x80, 0, 1, 0, u8::from(is_ipv4), 0, 0, 0, 0]);
        if is_ipv4 {
            answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 10, 9, 0, 1]);
        }
        socket.send_to(&answer, from)?;
    }
}
