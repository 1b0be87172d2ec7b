//! Seeded property tests, also with texts that mean something to a shell, a terminal, Markdown or GitHub.

use proptest::prelude::{Strategy, any, prop_oneof};
use proptest::test_runner::{Config, RngSeed, TestRunner};

const SEED: u64 = 20_260_101;

/// Separated by commas.
const FRAGMENTS: &str = " ,    ,\t,\n,\n\n,\r,a,1,1. ,1) ,- ,+ ,---,=,# ,> ,',\",`,``,```,~~,~,\\,|,\\|,*,**,_,$x,$(echo x),!,;,&,&amp;,<b>,\
                         <!--,[a](b),[ ],{a},?,@a,https://a.example/b,www.a.example,),::,::error::,##[,#,[,%0A,%,\x1b,\x1b[,\x1b[31m,\
                         \x1b[2J,\u{85},\u{a0},\u{200d},\u{202e},\u{2028},👩,東";

/// For `proptest!`: the cases are the same in each run.
pub fn seeded() -> Config {
    Config {
        rng_seed: RngSeed::Fixed(SEED),
        failure_persistence: None,
        ..Config::default()
    }
}

/// Generates short texts, mostly from fragments that mean something to a shell, a terminal or Markdown.
pub fn texts() -> impl Strategy<Value = String> {
    let fragments: Vec<&str> = FRAGMENTS.split(',').collect();
    let fragment = proptest::sample::select(fragments).prop_map(str::to_owned);
    let character = any::<char>().prop_map(String::from);

    let piece = prop_oneof![5 => fragment, 1 => character];
    proptest::collection::vec(piece, 0..8).prop_map(|pieces| pieces.concat())
}

/// Calls `property` with `cases` generated texts, the same ones in each run. `property` panics if it does not hold.
pub fn check_texts(cases: u32, property: impl Fn(&str)) {
    let result = TestRunner::new(Config { cases, ..seeded() }).run(&texts(), |text| {
        property(&text);
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("with the seed {SEED}: {error}"));
}
