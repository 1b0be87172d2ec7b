//! How will joins end?

use std::fmt;
use std::time::Duration;

use super::rules::{Rule, rule};
use crate::event::upstream::etcd::{self, CONNECTED_FOR, Refusal};
use crate::event::upstream::kubeadm;
use crate::event::{Before, Own};
use crate::kubeadm::version_rules::{Health, Policy};
use crate::sys::clock::human;
use crate::workflow::Residue;

/// Extra time that a join may take on a busy machine, in addition to kubeadm's own waits.
const ORDINARY: Duration = Duration::from_secs(150);
/// The longest that a learner holds the slot, etcd's 5 s included: a little more than the waits in docs/results/parallel-joins.md.
const SLOT_MOST: Duration = Duration::from_secs(15);
/// The shortest, without etcd's 5 s: a member that starts immediately.
const SLOT_LEAST: Duration = Duration::from_secs(1);
/// kubeadm's tries after a promotion, and the time between them (`app/phases/etcd/local.go`).
const TRIES: u32 = 8;
const BETWEEN: Duration = Duration::from_secs(5);

/// How joins will end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prediction {
    /// The control planes that join.
    pub nodes: Vec<String>,
    /// The situation before they join.
    pub before: Before,
    /// How many of them succeed, at least and at most.
    pub succeed: (usize, usize),
    /// How long those take.
    pub took: Bounds,
    /// How the others fail, if any can.
    pub fails: Option<Failure>,
    /// The rules that this follows from.
    pub rules: Vec<&'static Rule>,
}

/// How joins fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// kubeadm's error contains one of these texts.
    pub texts: Vec<&'static str>,
    /// What is left in etcd; `None` if there is no quorum to read it.
    pub residue: Option<Residue>,
    /// How long they take.
    pub took: Bounds,
}

/// How long one `kubeadm join` takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// At least, by kubeadm's own waits.
    pub least: Duration,
    /// At most, on a busy machine.
    pub most: Duration,
}

impl Bounds {
    fn from(least: Duration) -> Self {
        Self {
            least,
            most: least + ORDINARY,
        }
    }
}

/// How one join ends.
enum End {
    Joins {
        least: Duration,
        slack: Duration,
    },
    Fails {
        text: &'static str,
        residue: Option<Residue>,
        least: Duration,
    },
}

/// How the joins of these nodes will end.
///
/// # Errors
/// Why that cannot be predicted: versions whose rules are not known, or something that was not seen.
pub fn predict(nodes: Vec<String>, before: Before) -> Result<Prediction, String> {
    let rules = Rules::of(&before)?;
    if before.joiners == 0 {
        return Err("no control plane joins".into());
    }
    if before.joiners > 1 && before.own != Own::Nothing {
        return Err("several nodes are to join, but one is a member of etcd already".into());
    }
    let mut now = before.clone();
    let mut used = Vec::new();
    let (mut succeed, mut took, mut fails) = (0, None::<Bounds>, None);
    for _ in 0..before.joiners {
        match rules.one(&now, &mut used)? {
            End::Joins { least, slack } => {
                let bounds = Bounds {
                    least,
                    most: least + ORDINARY + slack,
                };
                took = Some(took.map_or(bounds, |took| Bounds {
                    least: took.least.min(least),
                    most: took.most.max(bounds.most),
                }));
                succeed += 1;
                now.voters += 1;
            }
            End::Fails {
                text,
                residue,
                least,
            } => {
                fails = Some(Failure {
                    texts: vec![text],
                    residue,
                    took: Bounds::from(least),
                });
                break;
            }
        }
    }
    let took = took.unwrap_or(Bounds::from(Duration::ZERO));
    let mut prediction = Prediction {
        nodes,
        before,
        succeed: (succeed, succeed),
        took,
        fails,
        rules: Vec::new(),
    };
    if prediction.before.at_once && prediction.before.joiners > 1 && prediction.fails.is_none() {
        rules.queue(&mut prediction, &mut used);
    }
    used.dedup();
    prediction.rules = used.into_iter().filter_map(rule).collect();
    Ok(prediction)
}

/// The rules of the versions that run.
struct Rules {
    health: Health,
    etcd: etcd::Rules,
}

impl Rules {
    fn of(before: &Before) -> Result<Self, String> {
        let policy = Policy::of(&before.kubeadm)?;
        if policy.stages().is_err() {
            return Err(format!(
                "kubeadm {} waits for its kubelet before etcd; predictions need 1.33 or newer",
                before.kubeadm
            ));
        }
        let etcd = etcd::Rules::of(&before.etcd)?;
        if !etcd.lists_by_quorum() {
            return Err(format!(
                "member lists of etcd {} need no quorum; predictions need 3.5 or newer",
                before.etcd
            ));
        }
        Ok(Self {
            health: policy.health(),
            etcd,
        })
    }

    /// One join by itself.
    fn one(&self, before: &Before, used: &mut Vec<&'static str>) -> Result<End, String> {
        let Before {
            voters,
            down,
            own,
            limits,
            ..
        } = *before;
        let up = voters.saturating_sub(down);
        let call = limits.etcd_api_call;
        let fails = |text, residue, least| {
            Ok(End::Fails {
                text,
                residue,
                least,
            })
        };
        if up < etcd::quorum(voters) {
            used.push("quorum");
            return fails(kubeadm::NO_API_SERVER, None, limits.discovery);
        }
        let waits = call * u32::try_from(down).unwrap_or(u32::MAX);
        let spent = match self.health {
            Health::Each if down > 0 => {
                used.push("health-each");
                return fails(kubeadm::ETCD_UNHEALTHY, Some(residue(own)), call);
            }
            Health::Majority if before.no_space => {
                used.extend(["health-majority", "alarm"]);
                return fails(kubeadm::ETCD_UNHEALTHY, Some(residue(own)), waits);
            }
            Health::Majority if down > 0 => {
                used.extend(["health-majority", "health-waits"]);
                waits
            }
            _ => Duration::ZERO,
        };
        match own {
            Own::Nothing if up < self.etcd.connections_needed(voters) => {
                used.push("connected");
                return fails(
                    Refusal::UnhealthyCluster.text(),
                    Some(Residue::None),
                    spent + call,
                );
            }
            Own::Nothing if before.stale >= before.limit => {
                used.push("learner-limit");
                return fails(
                    Refusal::TooManyLearners.text(),
                    Some(Residue::None),
                    spent + call,
                );
            }
            Own::Nothing => {}
            Own::Unstarted | Own::Wiped { .. } => used.push("reuse"),
        }
        if let Own::Wiped {
            learner,
            followed,
            in_sync,
        } = own
        {
            match (learner, followed, in_sync) {
                (_, None, _) => {
                    return Err(
                        "it is not known which leader the node's old member followed".into(),
                    );
                }
                (_, Some(false), _) => {
                    used.push("new-leader");
                    return Ok(End::Joins {
                        least: spent,
                        slack: Duration::ZERO,
                    });
                }
                (false, Some(true), _) => return Ok(self.never_runs(before, spent, used)),
                (true, Some(true), None) => {
                    return Err("it is not known how far behind the node's old learner is".into());
                }
                (true, Some(true), Some(false)) => {
                    used.extend(["stale-match", "dead-promotion"]);
                    return fails(
                        Refusal::NotInSync.text(),
                        Some(Residue::NamedLearner),
                        spent + call,
                    );
                }
                (true, Some(true), Some(true)) if voters > 1 => {
                    used.push("dead-promotion");
                    return Ok(self.never_runs(before, spent, used));
                }
                // the leader loses its quorum, steps down, and leads again in a new term, where it sends the whole log
                (true, Some(true), Some(true)) => {
                    used.extend(["stale-match", "dead-promotion", "new-leader"]);
                    return Ok(End::Joins {
                        least: spent,
                        slack: (call + BETWEEN) * TRIES,
                    });
                }
            }
        }
        if before.no_space {
            used.push("local-api-server");
            return fails(
                kubeadm::NO_CERTIFICATE,
                Some(Residue::Voter),
                limits.tls_bootstrap,
            );
        }
        Ok(End::Joins {
            least: spent * 2,
            slack: Duration::ZERO,
        })
    }

    /// A member that ends at each start. kubeadm notices it after the promotion only where it waits for each voter.
    fn never_runs(&self, before: &Before, spent: Duration, used: &mut Vec<&'static str>) -> End {
        used.push("stale-match");
        let (call, residue) = (before.limits.etcd_api_call, Some(Residue::Voter));
        if self.health == Health::Each {
            used.push("health-each");
            return End::Fails {
                text: kubeadm::ETCD_UNAVAILABLE,
                residue,
                least: (call + BETWEEN) * (TRIES - 1) + call,
            };
        }
        used.push("local-api-server");
        End::Fails {
            text: kubeadm::NO_CERTIFICATE,
            residue,
            least: spent + before.limits.tls_bootstrap,
        }
    }

    /// Which of several parallel joins get the learner slot in time.
    fn queue(&self, prediction: &mut Prediction, used: &mut Vec<&'static str>) {
        let before = &prediction.before;
        let call = before.limits.etcd_api_call;
        // the last try may begin just before the limit, and lasts up to 2 s
        let last = call + Duration::from_secs(2);
        let (mut fastest, mut slowest) = (Duration::ZERO, Duration::ZERO);
        let (mut least, mut most) = (1, 1);
        for joined in 1..before.joiners {
            let voters = before.voters + joined;
            fastest += if self.etcd.connections_needed(voters) == voters {
                CONNECTED_FOR
            } else {
                SLOT_LEAST
            };
            slowest += SLOT_MOST;
            most += usize::from(fastest <= last);
            least += usize::from(slowest <= call);
        }
        prediction.succeed = (least, most);
        prediction.took.most += call;
        if least < before.joiners {
            used.push("slot");
            let texts = vec![
                Refusal::TooManyLearners.text(),
                Refusal::UnhealthyCluster.text(),
            ];
            prediction.fails = Some(Failure {
                texts,
                residue: Some(Residue::None),
                took: Bounds::from(call),
            });
        }
    }
}

/// What is left of the joining node's member in etcd if nothing changes it.
fn residue(own: Own) -> Residue {
    match own {
        Own::Nothing => Residue::None,
        Own::Unstarted => Residue::UnnamedLearner,
        Own::Wiped { learner: true, .. } => Residue::NamedLearner,
        Own::Wiped { learner: false, .. } => Residue::Voter,
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.least.is_zero() {
            return write!(f, "up to {}", human(self.most));
        }
        write!(f, "{} to {}", human(self.least), human(self.most))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<String> = self.texts.iter().map(|text| format!("{text:?}")).collect();
        let left = self
            .residue
            .map_or("no quorum to tell what", Residue::as_str);
        write!(f, "{}, leaves {left}, in {}", texts.join(" or "), self.took)
    }
}

impl fmt::Display for Prediction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (least, most) = self.succeed;
        match (&self.fails, self.before.joiners) {
            (None, 1) => write!(f, "joins in {}", self.took),
            (None, of) => write!(f, "all {of} join, each in {}", self.took),
            (Some(failure), 1) => write!(f, "fails with {failure}"),
            (Some(failure), of) if most == 0 => write!(f, "all {of} fail with {failure}"),
            (Some(failure), of) => {
                let many = if least == most {
                    least.to_string()
                } else {
                    format!("{least} to {most}")
                };
                write!(
                    f,
                    "{many} of {of} join, each in {}; the others fail with {failure}",
                    self.took
                )
            }
        }
    }
}
