pods:
  controller: job
  ignore: [update job web/status]
  given:
    job web: {status.startTime: now}
    pod: &tracked {owner: job web, finalizers: [batch.kubernetes.io/job-tracking]}
  cases:
    a missing pod is created:
      expect: &created [create pod web-, SuccessfulCreate]
      refused: {create * Forbidden: [FailedCreate, retry], update * Conflict: [retry]}
    a surplus pod loses its finalizer before it is deleted:
      pod a: {}
      pod b: {conditions: {Ready: true}}
      expect: [patch pod a, delete pod a, SuccessfulDelete]
      stored: {job web: {status: {active: 1, ready: 1, terminating: 1, failed: null}}}
      refused:
        patch * Conflict: [retry]
        patch * NotFound: [delete pod a, SuccessfulDelete]
        delete * InternalError: [retry]
        delete * NotFound: []
    a pod keeps its finalizer until the status lists it:
      job web: {spec.completions: 2}
      pod a: {status.phase: Succeeded, finalizers: [batch.kubernetes.io/job-tracking, example.com/hold]}
      stored:
        job web: {status.uncountedTerminatedPods: {succeeded: [pod-a], failed: null}}
        pod a: {finalizers: [example.com/hold]}
      refused: {update * Conflict: [retry], patch * Conflict: [retry]}
    a listed pod is not listed again:
      job web: {spec.completions: 2, status.uncountedTerminatedPods.succeeded: [pod-a]}
      pod a: &succeeded {status.phase: Succeeded}
      stored: {job web: {status: {uncountedTerminatedPods: {succeeded: [pod-a]}, succeeded: null}}}
    only the pods of an earlier Job are let go: {pod a: {}, pod b: {owner: job web old}, expect: [patch pod b]}
    an orphan is adopted with one reference:
      pod a: {finalizers: null, ownerReferences: [{apiVersion: batch/v1, kind: Job, name: web, uid: job-web}]}
      expect: [patch pod a]
      stored: {pod a: {ownerReferences: [{controller: true}], finalizers: [batch.kubernetes.io/job-tracking]}}
    a removed Job adopts nothing: {pod a: {owner: null, finalizers: null}, uncached: {job web: null}, expect: []}
    a terminating Job lets its pods go and gets no result:
      job web: {deleting: true, status.failed: 7}
      pod a: {}
      pod b: {finalizers: null}
      expect: [patch pod a]
      stored: {job web: {status.conditions: null}}
    a terminating pod is replaced after the back-off:
      pod a: {deleting: true}
      expect: [create pod web-, SuccessfulCreate, patch pod a]
    the back-off counts from the end of the last sidecar:
      pod a:
        spec.initContainers: [{name: sidecar, image: s, restartPolicy: Always}, {name: init, image: i}]
        status.phase: Failed
        status.containerStatuses: [{name: main, state: {terminated: {finishedAt: now-5}}}]
        status.initContainerStatuses: [{name: sidecar, state: {terminated: {finishedAt: now-3}}}, {name: init}]
      expect: [patch pod a, requeue 7]
    without an end of all containers the back-off counts from the loss of readiness:
      pod a:
        status: {phase: Failed, containerStatuses: [{name: main}]}
        conditions: {Ready: {status: "False", lastTransitionTime: now-4}}
      expect: [patch pod a, requeue 6]
    without any other time the back-off counts from the creation:
      pod a: {creationTimestamp: now-2, status: {phase: Failed, conditions: [{type: Ready, status: "False"}]}}
      expect: [patch pod a, requeue 8]
    a failure from before the clock was set back delays nothing:
      pod a: {status.phase: Failed, creationTimestamp: now+999999}
      expect: [create pod web-, SuccessfulCreate, patch pod a]
    only live and ready pods are ready:
      pod a: {}
      pod b: {deleting: true, conditions: {Ready: true}}
      stored: {job web: {status: {ready: 0, active: 1, terminating: 1}}}
    with the policy Failed a terminating pod counts only once the Job is failing:
      job web: {spec.podReplacementPolicy: Failed}
      pod a: {deleting: true}
      expect: []
      then:
        - job web: {conditions: {FailureTarget: true}}
          stored: {job web: {status.uncountedTerminatedPods.failed: [pod-a]}}
    the time of becoming ready is not the end of a pod:
      pod a: {status.phase: Failed, conditions: {Ready: {lastTransitionTime: now-99}}}
      expect: [patch pod a, requeue 10]

status:
  controller: job
  given: {job web: {}, pod a: *tracked}
  cases:
    an unchanged status is not written again: {expect: [update job web/status], then: [{expect: []}]}
    the remaining pods of a successful Job are not counted:
      job web: {conditions: {SuccessCriteriaMet: true}}
      expect: [patch pod a, delete pod a, SuccessfulDelete, update job web/status]

finish:
  controller: job
  given: {job web: {status.startTime: now}, pod: *tracked}
  cases:
    the final status counts the last pod before that pod loses its finalizer:
      pod a: *succeeded
      expect: [update job web/status, Completed, patch pod a]
      stored: &counted {job web: {status.succeeded: 1, status.uncountedTerminatedPods.succeeded: null}}
      refused: {update * Conflict: [retry]}
    the final status counts listed and new failures once:
      job web: {spec.backoffLimit: 1, status: {failed: 1, uncountedTerminatedPods: {failed: [pod-a]}}}
      pod a: {status.phase: Failed}
      pod b: {status.phase: Failed}
      expect: [update job web/status, BackoffLimitExceeded, patch pod a, patch pod b]
      stored: {job web: {status.failed: 3, status.uncountedTerminatedPods.failed: null}}
    a finalizer that outlasts the final status is removed without counting:
      job web: {status.succeeded: 1, conditions: {SuccessCriteriaMet: true, Complete: true}}
      pod a: *succeeded
      expect: [patch pod a]
      stored: *counted

results:
  controller: job
  ignore: [update job web/status, patch pod *]
  given: {job web: {}, pod: *tracked}
  cases:
    surplus successes are reported:
      job web: {status.succeeded: 2}
      expect: [TooManySucceededPods, Completed]
      stored: {job web: {status: {startTime: now, completionTime: now}}}
    a running pod postpones the success:
      job web: {status.succeeded: 1}
      pod a: {}
      stored: {job web: {status.conditions: null}}
    a work queue waits for its last pod: {job web: {spec.parallelism: 2, status.succeeded: 1}, pod a: {}, expect: []}
    a Job without completions starts and ends:
      job web: {spec.completions: 0}
      stored: &started {job web: {status.startTime: now}}
    a suspended Job that fails gets a start time: {job web: {spec.suspend: true, status.failed: 7}, stored: *started}
    a suspended Job without completions ends without starting:
      job web: {spec: {completions: 0, suspend: true}}
      stored: {job web: {status: {startTime: null, completionTime: now}}}
    a false condition announces no result: {job web: {conditions: {FailureTarget: false}}, expect: *created}
    resuming restarts the deadline:
      job web: {spec.activeDeadlineSeconds: 60, status.startTime: now-99, conditions: {Suspended: true}}
      expect: [create pod web-, SuccessfulCreate, Resumed, requeue 60]
    the restarts of a lost pod do not count:
      job web: {spec.template.spec.restartPolicy: OnFailure}
      pod a: {status: {phase: Unknown, containerStatuses: [{name: main, restartCount: 9}]}}
      expect: []
    failure rules match the container and the whole condition:
      job web:
        spec.podFailurePolicy.rules:
          - {action: FailJob, onExitCodes: {containerName: main, operator: NotIn, values: [1]}}
          - {action: FailJob, onPodConditions: [{type: DisruptionTarget}]}
          - {action: FailJob, onExitCodes: {containerName: main, operator: In, values: [1]}}
      pod a:
        status.phase: Failed
        status.containerStatuses:
          - {name: main, state: {terminated: {exitCode: 1}}}
          - {name: other, state: {terminated: {exitCode: 2}}}
        conditions: {DisruptionTarget: false, PodScheduled: true}
      stored: {job web: {status.conditions: [{message: "* rule at index 2"}, {type: Failed}]}}
    failure rules do not apply to a succeeded pod:
      job web: {spec.podFailurePolicy.rules: [{action: FailJob, onPodConditions: [{type: DisruptionTarget}]}]}
      pod a: {status.phase: Succeeded, conditions: {DisruptionTarget: true}}
      stored: {job web: {status.conditions: [{type: SuccessCriteriaMet}, {type: Complete}]}}

indexes:
  controller: job
  ignore: [update job web/status, Successful*]
  given:
    job web: {spec: {completionMode: Indexed, completions: 2, backoffLimitPerIndex: 1}, status.startTime: now}
    pod: {<<: *tracked, creationTimestamp: now-99, annotations: {batch.kubernetes.io/job-completion-index: "0"}}
  cases:
    pods without a valid index are not counted:
      pod a: {status.phase: Failed, annotations: null}
      pod b: {status.phase: Succeeded, annotations: {batch.kubernetes.io/job-completion-index: "2"}}
      expect: [create pod web-0-, patch pod a, patch pod b]
      stored: {job web: {status: {completedIndexes: null, uncountedTerminatedPods: {failed: null}}}}
    duplicates and surplus pods are each deleted once:
      job web: {spec.parallelism: 0}
      pod a: &untracked {finalizers: null}
      pod b: *untracked
      expect: [delete pod a, delete pod b]
    a duplicate is deleted even within the parallelism:
      job web: {spec.parallelism: 2}
      pod a: *untracked
      pod b: {}
      expect: [create pod web-1-, delete pod a]
    a completed index cannot fail:
      job web: {status.completedIndexes: "0"}
      pod a: &second {status.phase: Failed, annotations: {batch.kubernetes.io/job-index-failure-count: "1"}}
      expect: [create pod web-1-, patch pod a]
      stored: {job web: {status.failedIndexes: ""}}
    an index still fails by itself in a failing Job:
      job web: {conditions: {FailureTarget: true}}
      pod a: *second
      stored: {job web: {status.failedIndexes: "0"}}
    only the last failed pod of an index waits for its replacement:
      job web: {spec.backoffLimitPerIndex: 5}
      pod a: &failed {status.phase: Failed}
      pod b: *second
      expect: [create pod web-0-, patch pod a]
      then: [{expect: [patch pod b]}]
    a failure that matches no rule is counted:
      job web: &ignoring {spec.podFailurePolicy.rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}
      pod a: *failed
      stored: {pod web-0-*: {annotations: {batch.kubernetes.io/job-index-failure-count: "1"}}}
    an ignored failure is counted apart:
      job web: *ignoring
      pod a: {status.phase: Failed, conditions: {DisruptionTarget: true}}
      stored: {pod web-0-*: {annotations: {batch.kubernetes.io/job-index-ignored-failure-count: "1"}}}
    a success policy needs all its indexes:
      job web: {spec.successPolicy.rules: [{succeededIndexes: "0,1"}]}
      pod a: *succeeded
      expect: [create pod web-1-, patch pod a]
    the template may define the index variable:
      job web:
        spec.template.spec.containers: &own [{name: main, image: i, env: [{name: JOB_COMPLETION_INDEX, value: x}]}]
      stored: {pod web-0-*: {spec.containers: *own}}
    a failed pod whose index was scaled away awaits no replacement:
      pod a: {status.phase: Failed, annotations: {batch.kubernetes.io/job-completion-index: "2"}}
      expect: [create pod web-0-, patch pod a]
    a failure delays only its own index:
      job web: {spec.parallelism: 2}
      pod a: {status.phase: Failed, creationTimestamp: now}
      expect: [create pod web-1-, requeue 10]
    without a limit per index a terminating pod is replaced and let go:
      job web: {spec.backoffLimitPerIndex: null}
      pod a: {deleting: true}
      expect: [create pod web-0-, patch pod a]
    the index of a removed pod gets a new pod: {pod a: {}, then: [{pod a: null, expect: [create pod web-0-]}]}

ttl:
  controller: ttl-after-finished
  given: {job web: {spec.ttlSecondsAfterFinished: 0}}
  cases:
    a finished Job is deleted: {job web: {conditions: {Failed: true}}, expect: [delete job web]}
    an unfinished Job stays: {job web: {conditions: {Failed: false, FailureTarget: true}}, expect: []}
    a terminating Job is left alone: {job web: {conditions: {Failed: true}, deleting: true}, expect: []}

cronjobs:
  controller: cronjob
  given: {cronjob web: {status.lastScheduleTime: now}, job: {owner: cronjob web}}
  cases:
    a due Job gets the labels of its template:
      cronjob web: &due {status.lastScheduleTime: now-3600, spec.jobTemplate.metadata.labels.team: a}
      expect: &started-job [create job web-*, SuccessfulCreate, &status update cronjob web/status, requeue 3600]
      stored: {job web-*: {labels.team: a}}
      refused: {create * Forbidden: [FailedCreate, retry], create * AlreadyExists: [retry], update * Conflict: [retry]}
    a Job beyond the history limit is deleted:
      cronjob web: {spec.failedJobsHistoryLimit: 0, status.active: [&active {name: a, uid: job-a}]}
      job a: {conditions: {Failed: true}}
      job b: {conditions: {Failed: true}, deleting: true}
      expect: [*status, delete job a, SuccessfulDelete, requeue 3600]
      refused: {delete * Forbidden: [FailedDelete, retry], delete * NotFound: [requeue 3600]}
    a terminating CronJob starts nothing and keeps orphaned Jobs listed:
      cronjob web: {<<: *due, deleting: true, status.active: [*active, {name: b, uid: job-b}]}
      job a: {owner: null}
      expect: [*status, MissingJob]
      stored: {cronjob web: {status.active: [*active]}}
    a Job that lost its owner is missing:
      cronjob web: {status.active: [*active]}
      job a: {owner: null}
      message: "*went missing: a"
    an unknown time zone is reported: {then: [{cronjob web: {spec.timeZone: Mars/Olympus}, expect: [UnknownTimeZone]}]}
    the schedule resumes after the clock was set far back:
      cronjob web: {status.lastScheduleTime: now+99999}
      expect: [requeue 3600]
    a time from an unset clock makes no Job due:
      cronjob web: {status.lastScheduleTime: "1970-01-02T00:00:00Z"}
      expect: [requeue 3600]
    a terminating CronJob still sees its Job finish:
      cronjob web: {deleting: true, status.active: [*active]}
      job a: {conditions: {Complete: true}}
      expect: [*status, SawCompletedJob]
