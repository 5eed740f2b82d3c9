//! Messages about something that is tried again and again.

/// The last message about something, so that it is logged once however often it repeats.
#[derive(Debug, Default)]
pub struct LastMessage(Option<String>);

impl LastMessage {
    /// Keeps a message; true if the last one was another.
    pub fn is_news(&mut self, message: &str) -> bool {
        if self.0.as_deref() == Some(message) {
            return false;
        }
        self.0 = Some(message.to_owned());
        true
    }

    /// Forgets the last one: what it was about has worked since.
    pub fn clear(&mut self) {
        self.0 = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_news_until_it_repeats() {
        let mut last = LastMessage::default();
        let news = ["full", "full", "gone", "full"].map(|message| last.is_news(message));
        assert_eq!(news, [true, false, true, true]);
        last.clear();
        assert!(last.is_news("full"));
    }
}
