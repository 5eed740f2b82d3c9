//! Shows a notice with the owner's names in place of Docker's. Pure.

use super::Names;
use model::{MentionKind, Notice};

impl Names {
    /// The notice in the owner's words. A mention stays as it is if the owner has no other name for its object.
    pub fn say(&self, notice: &Notice) -> String {
        notice.render(|mention| {
            let name = mention.name.as_str();
            match mention.kind {
                MentionKind::App => Some(self.title(name).to_owned()),
                MentionKind::Member => self.of_member(name),
                MentionKind::Volume => self.of_volume(name),
                MentionKind::Term => Some(name.to_owned()),
                MentionKind::Other => None,
            }
        })
    }

    /// The owner's name for a service or a container.
    pub fn member(&self, name: &str) -> String {
        self.say(&Notice::member(name))
    }

    /// The owner's name for a volume.
    pub fn volume(&self, name: &str) -> String {
        self.say(&Notice::volume(name))
    }

    fn of_member(&self, name: &str) -> Option<String> {
        // A service outside any stack is an app of its own.
        let is_app = self.members.get(name).is_some_and(|app| app == name);
        if is_app {
            return Some(self.title(name).to_owned());
        }
        self.part(name)
    }

    fn of_volume(&self, name: &str) -> Option<String> {
        match name.split_once('/') {
            Some((board, volume)) => Some(format!("{} on {board}", self.part(volume)?)),
            None => self.part(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::notice;

    fn names() -> Names {
        let members = [
            ("gitea_gitea", "gitea"),
            ("gitea_db", "gitea"),
            ("my_blog_web", "my_blog"),
            ("shop-web-1", "shop"),
            ("shop-db-1", "shop"),
            ("gitea_runner", "gitea_runner"),
        ];
        Names {
            members: members
                .map(|(name, app)| (name.to_owned(), app.to_owned()))
                .into(),
            ..Names::default()
        }
    }

    #[test]
    fn mentions_get_the_owners_names() {
        for (notice, expected) in [
            (Notice::app("gitea"), "Gitea"),
            (Notice::member("gitea_gitea"), "Gitea"),
            (Notice::member("gitea_db").with_noun("service"), "Gitea's db"),
            (Notice::member("my_blog_web"), "my_blog"),
            (Notice::member("shop-db-1"), "shop's db"),
            (Notice::member("jellyfin_jellyfin"), "Jellyfin"),
            (Notice::member("gitea_runner"), "gitea_runner"),
            (Notice::volume("my_blog_old_posts"), "my_blog's old_posts"),
            (Notice::volume("home-1/gitea_data"), "Gitea's data on home-1"),
            (Notice::data("photos"), "volume photos"),
            (Notice::data("/srv/gitea_data"), "folder /srv/gitea_data"),
            (model::DiskFault::Full.condition().notice(), "the card is full"),
        ] {
            assert_eq!(names().say(&notice), expected);
        }
    }

    #[test]
    fn other_words_stay_even_if_they_look_like_names() {
        let put_back = notice![
            "put back ",
            Notice::volume("gitea_data"),
            ":/Week 3 tasks/the service gitea_db",
        ];

        assert_eq!(
            names().say(&put_back),
            "put back Gitea's data:/Week 3 tasks/the service gitea_db"
        );
    }
}
