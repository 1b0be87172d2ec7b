//! Masks the secrets in one complete text, by all rules.

use std::borrow::Cow;
use std::ops::Range;

use super::known_values::{find_known_secrets, mask_known_secrets};
use super::name_value_pairs::{find_named_values, mask_named_values};
use super::ordinary_values::MIN_LENGTH;
use super::secret_formats::{
    find_private_keys, find_secret_words, mask_private_keys, mask_secret_words,
};
use crate::terminal::without_colours;

/// Replaces each secret in a text with a mask. The result is `Cow::Owned` if a secret was found, and `Cow::Borrowed`
/// otherwise.
pub fn mask(text: &str) -> Cow<'_, str> {
    if text.len() < MIN_LENGTH {
        return Cow::Borrowed(text);
    }
    let masked = apply_masking_rules(text);

    // A terminal's colour codes can split a secret and so hide it from the search, but they are removed when the text is
    // shown. So search again without them.
    let has_escape_codes = masked.contains('\x1b');
    if has_escape_codes {
        let uncoloured = without_colours(&masked);
        if let Cow::Owned(masked_again) = apply_masking_rules(&uncoloured) {
            return Cow::Owned(masked_again);
        }
    }
    masked
}

/// Applies all rules to a text, without removing its colours first. The result is borrowed if the text has no secret.
fn apply_masking_rules(text: &str) -> Cow<'_, str> {
    let mut masked = mask_known_secrets(text);
    for rule in [mask_private_keys, mask_secret_words, mask_named_values] {
        if let Some(changed) = rule(&masked) {
            masked = Cow::Owned(changed);
        }
    }
    masked
}

/// The positions of what [`mask`] replaces in a text without colours, for a caller that must keep track of its own positions. They are in
/// no order, and may overlap.
pub fn find_secrets(text: &str) -> Vec<Range<usize>> {
    let rules = [
        find_known_secrets,
        find_private_keys,
        find_secret_words,
        find_named_values,
    ];
    rules.iter().flat_map(|rule| rule(text)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arbitrary::check_texts;
    use crate::secret::MASK;

    const HEX: &str = "fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210";

    #[test]
    fn secrets_are_masked_by_shape_and_by_name() {
        for (template, secret) in [
            ("--var v=§ --seed 1", "shaped.0123456789abcdef"),
            (r"$'x\n§'", "shaped.0123456789abcdef"),
            ("kubeadm join --certificate-key § --v=1", HEX),
            ("certificateKey: \"§\"\nx: y", HEX),
            ("API_TOKEN=§; x", "by-name-1"),
            ("export MY_PASSWORD='§' x", "by name 2"),
            (r#"{\"password\":\"§\"}"#, "by-name-3"),
            ("login --password § x", "by-name-4"),
            ("-e ansible_become_pass=§ -v", "by-name-7"),
            (r#"  password = "§""#, "by name 8"),
            (r#"{"name":"DB_PASSWORD","value":"§"}"#, "by-name-9"),
            ("{name: DB_PASSWORD, value: §}", "by-name-10"),
            (r#"{"auth": "§"}"#, "dXNlcjpwYXNz"),
            ("-H 'Authorization: Basic §'", "dXNlcjpwYXNz"),
            ("etcdctl --user root:§ get", "by-name-11"),
            ("curl -u admin:§", "by-name-12"),
            (r#"["--certificate-key","§"]"#, HEX),
            ("Authorization: Bearer §", "byname5byname5byname5"),
            ("https://user:§@proxy.example:3128/", "by-name-6"),
            ("git clone https://§@git.example/a.git", "as-user-1"),
            ("https://§@git.example:8443/a@b", "as-user-2"),
            ("\"nats://§:@queue.example\"", "as-user-3"),
            (
                "a: |\n  -----BEGIN PRIVATE KEY-----§-----END PRIVATE KEY-----\nb: c",
                "\n  AAAA\n  BBBB\n  ",
            ),
        ] {
            let masked = template.replace('§', MASK);
            assert_eq!(mask(&template.replace('§', secret)), masked);
            assert_eq!(mask(&masked), masked, "a second pass changes nothing");
        }
        assert_eq!(mask("\x1b[31mshaped.0123456789abcdef\x1b[0m"), MASK);
    }

    #[test]
    fn a_password_with_symbols_is_masked_whole() {
        let templates = [
            "ansible_become_password: §",
            "hook failed: registry_password: § was refused",
            "{user: root, password: §, port: 22}",
            "  apiToken: '§'",
        ];
        let passwords = "P@ssw0rd Xk9#mQ2!vL7@ aB3-dE6-gH9-jK2 Tr0ub4dor&3xyz se;cr|et,1 p)ss(w0rd $ecret123! *Xk9mQ2 \
                         $uperSecret *Summer_Rain correct-horse-battery xKqPzWmB 20270102";

        for template in templates {
            let masked = template.replace('§', MASK);
            for password in passwords.split(' ') {
                assert_eq!(mask(&template.replace('§', password)), masked, "{password}");
            }
            assert_eq!(mask(&masked), masked, "a second pass changes nothing");
        }
    }

    #[test]
    fn errors_that_name_a_secret_stay_readable() {
        for text in [
            "error uploading token: Unauthorized",
            "cannot create bootstrap token: couldn't connect, or secret: NotFound.",
            "failed to generate token: crypto/rand: blocked; bad credentials: x509: unknown authority",
            r#"unable to create token: Post "https://10.0.0.1:6443/api": EOF"#,
            "error downloading the secret: kubeadm-certs is forbidden",
            r#"discovery.bootstrapToken.token: Invalid value: "": the token is invalid"#,
            "cannot validate token: 10.0.0.1:6443 refused, see token: https://example.org/a",
            r#"{"token":null,"secret":{"secretName":"etcd-certs"},"serviceAccountToken":{"expirationSeconds":3607}}"#,
            r#"bootstrapToken: {apiServerEndpoint: "192.0.2.11:6443"}"#,
            "TOKEN=$BOOTSTRAP_TOKEN;make --client-key=/etc/kubernetes/pki/ca.key,other",
            "HostPath:nil,Secret:nil,NFS:nil,ISCSI:nil",
            "password: $DB_PASSWORD, token: <your-token>, secret: {{ .vars.pw1 }}, passphrase: ********",
        ] {
            assert_eq!(mask(text), text);
        }
    }

    #[test]
    fn ordinary_text_stays() {
        for text in [
            HEX,
            &format!("--discovery-token-ca-cert-hash sha256:{HEX} container {HEX}"),
            "first discovery=token kubernetes=v1.36.3-beta20260101 --token-ttl 24h0m0s",
            "failed to get token: connection refused; secret \"bootstrap-token-abcdef\" not found",
            "--token requires a value, as in --token=$TOKEN or --token <value>",
            "ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key USE_TOKEN=true --var 'API_TOKEN=' --case 'a=b c'",
            "docker run --user www-data:www-data -u 1000:1000; kubectl --user system:kube-scheduler",
            r#"{"auth": "anonymous"} --client-cert-auth=true, use --token, otherwise ["--token","--v=5678"]"#,
            "topologyKey=kubernetes.io/hostname https://10.213.0.11:2380 ssh://git@example.org",
            "git+ssh://ec2-user@example.org https://me@example.org https://$TOKEN@example.org unix://@containerd",
            "docker://kube-proxy@sha256:abc https://example.org?mail=me@example.org https://example.org/@scope",
        ] {
            assert!(matches!(mask(text), Cow::Borrowed(_)), "{}", mask(text));
        }
    }

    #[test]
    fn a_token_is_masked_whatever_surrounds_it() {
        check_texts(1_000, |text| {
            let surrounded = format!("password{text} shaped.0123456789abcdef {text}TOKEN={text}");
            assert!(!mask(&surrounded).contains("0123456789abcdef"));
        });
    }
}
