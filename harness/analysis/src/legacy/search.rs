//! The released `Trial` and `Search`, which exist for both released forms of a plan.

/// Defines `Trial` and `Search` for the type `Plan` and the function `freeze` of the calling module.
/// The argument is the header under which the API listing shows `run` and `into_plan`.
macro_rules! search_api {
    (impl $($header:tt)+) => {
        use std::sync::Arc;
        use std::sync::atomic::AtomicBool;

        use hearsay_plan::internal::Plan as CurrentPlan;

        use crate::shrink::{Budget, Ended, Simulator, internal as current};

        /// Runs a candidate plan.
        pub trait Trial: Sync {
            /// Runs the plan and returns a witness if the anomaly occurs.
            fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness>;

            /// The maximum useful number of variations of a candidate.
            #[inline]
            fn variations_max(&self) -> u64 {
                u64::MAX
            }
        }

        /// Passes frozen plans to a released trial.
        struct Adapter<'a>(&'a dyn Trial);

        impl current::Trial for Adapter<'_> {
            #[inline]
            fn shows(&self, plan: &CurrentPlan, anomaly: &Anomaly) -> Option<Witness> {
                self.0.shows(&freeze(plan), anomaly)
            }

            #[inline]
            fn variations_max(&self) -> u64 {
                self.0.variations_max()
            }
        }

        /// The trial of a [`Search`] between two calls.
        struct Idle;

        impl current::Trial for Idle {
            #[inline]
            fn shows(&self, _plan: &CurrentPlan, _anomaly: &Anomaly) -> Option<Witness> {
                unreachable!("an idle search tries no plan")
            }
        }

        #[inline]
        fn ignore_plan(_plan: &CurrentPlan, _tried: u64) {}

        impl Trial for Simulator {
            #[inline]
            fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
                current::Trial::shows(self, &plan.into(), anomaly)
            }

            #[inline]
            fn variations_max(&self) -> u64 {
                current::Trial::variations_max(self)
            }
        }

        impl Trial for RealProcesses {
            #[inline]
            fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
                current::Trial::shows(self, &plan.into(), anomaly)
            }

            #[inline]
            fn variations_max(&self) -> u64 {
                current::Trial::variations_max(self)
            }
        }

        const NO_PANIC: &str = "the search has not panicked";

        /// A search for a smaller plan that shows the same anomaly.
        pub struct Search<'a> {
            // The search gets an `Adapter` only during a call. A boxed adapter would have a destructor, which
            // would extend the borrows of a released program.
            idle: Option<current::Search<'a>>,
            trial: &'a dyn Trial,
            anomaly: &'a Anomaly,
            on_kept: &'a (dyn Fn(&Plan, u64) + Sync),
            best: Plan,
        }

        impl<'a> Search<'a> {
            /// Starts a search from `plan`. If the plan's own seed does not reproduce the anomaly, up to
            /// `seeds` seeds are tried in total. `on_kept` receives each accepted plan and the number of
            /// plans tried so far.
            ///
            /// Returns `None` if the plan does not reproduce the anomaly.
            #[inline]
            pub fn begin(
                trial: &'a dyn Trial,
                anomaly: &'a Anomaly,
                plan: &Plan,
                (jobs, seeds): (usize, u64),
                budget: Budget,
                on_kept: &'a (dyn Fn(&Plan, u64) + Sync),
            ) -> Option<Search<'a>> {
                let adapter = Adapter(trial);
                let report = |plan: &CurrentPlan, tried| on_kept(&freeze(plan), tried);
                let search = current::Search::begin(&adapter, anomaly, &plan.into(), (jobs, seeds), budget, &report)?;

                let best = freeze(search.best());
                Some(Search {
                    idle: Some(search.with_arguments(&Idle, anomaly, &ignore_plan)),
                    trial,
                    anomaly,
                    on_kept,
                    best,
                })
            }

            /// Passes the search to `work`, with the program's trial and callback.
            fn resume<T>(&mut self, work: impl FnOnce(current::Search<'_>) -> T) -> T {
                let idle = self.idle.take().expect(NO_PANIC);
                let report = |plan: &CurrentPlan, tried| (self.on_kept)(&freeze(plan), tried);
                work(idle.with_arguments(&Adapter(self.trial), self.anomaly, &report))
            }

            #[inline]
            fn idle(&self) -> &current::Search<'a> {
                self.idle.as_ref().expect(NO_PANIC)
            }

            /// The smallest plan so far.
            #[inline]
            pub fn best(&self) -> &Plan {
                &self.best
            }

            /// Makes the search stop once `stop` is set.
            #[inline]
            pub fn end_on(&mut self, stop: Arc<AtomicBool>) {
                self.idle.as_mut().expect(NO_PANIC).end_on(stop);
            }

            /// Whether the search was interrupted.
            #[inline]
            pub fn is_interrupted(&self) -> bool {
                self.idle().is_interrupted()
            }

            /// Plans tried so far.
            #[inline]
            pub fn tried(&self) -> u64 {
                self.idle().tried()
            }

            /// Plans kept so far.
            #[inline]
            pub fn kept(&self) -> u64 {
                self.idle().kept()
            }

            /// Whether the search stopped early, because of its budget or an interruption.
            #[inline]
            pub fn is_cut_off(&self) -> bool {
                self.idle().is_cut_off()
            }
        }

        impl $($header)+ {
            /// Shrinks the plan until no pass makes progress or the budget expires.
            #[inline]
            pub fn run(&mut self) {
                let anomaly = self.anomaly;
                self.idle = Some(self.resume(|mut search| {
                    search.run();
                    search.with_arguments(&Idle, anomaly, &ignore_plan)
                }));
                self.best = freeze(self.idle().best());
            }

            /// Returns the shrunk plan, ready to be saved, and the reason why the search ended.
            #[inline]
            pub fn into_plan(mut self, anomaly: &Anomaly) -> (Plan, Ended) {
                let (plan, ended) = self.resume(|search| search.into_plan(anomaly));
                (freeze(&plan), ended)
            }
        }
    };
}

pub(super) use search_api;
