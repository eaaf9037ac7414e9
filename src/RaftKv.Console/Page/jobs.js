import { age, count, element, noted, table } from "./dom.js";
import { read } from "./calls.js";
import { action, actions, badge, loader, quiet, time } from "./work.js";

export function jobsView(main, _, status) {
    const list = element("section", { class: "work" });
    const columns = ["Job", "Status", "Last run", "Next run", "Last error", ...status?.mayWrite ? ["Actions"] : []];
    main.append(element("h1", {}, "Scheduled jobs"), list);
    const load = loader(list, async () => {
        const { jobs, hasMore } = await read("jobs");
        return [
            jobs.length === 0 ? quiet("No job is registered.") : table(columns, jobs.map(job => describe(job).slice(0, columns.length))),
            hasMore && quiet("More jobs are not listed."),
        ];
    });
    load();
    return { update: load };
}

// Parses a .NET TimeSpan.
function secondsOf(span) {
    const [, days = 0, hours, minutes, seconds] = /(?:(\d+)\.)?(\d+):(\d+):(\d+)/.exec(span);
    return ((days * 24 + Number(hours)) * 60 + Number(minutes)) * 60 + Number(seconds);
}

function stateOf(job) {
    const run = job.run && `running for ${age(secondsOf(job.run.age))} on ${job.run.replica}`;
    if (job.problem)
        return noted(badge("Unreadable", "bad"), job.problem);
    if (job.replicas === 0)
        return noted(badge("Unregistered", "bad"), "No replica has this job.");
    if (job.isHung)
        return noted(badge("Hung", "bad"), run);
    if (job.isPaused)
        return noted(badge("Paused", "warning"), run);
    if (job.failures > 0)
        return noted(badge("Failing", "bad"), `failed attempts: ${count(job.failures)}${run ? `, ${run}` : ""}`);
    if (job.isOverdue)
        return noted(badge("Overdue", "bad"), run ?? "Check the replicas' clocks and logs.");
    return noted(badge(run ? "Running" : "Waiting", "good"), run ?? `replicas: ${count(job.replicas)}`);
}

function controls({ name, replicas, isPaused, run, problem }) {
    const resume = isPaused && action("Resume", "job-resume", { name });
    if (replicas === 0) {
        const text = "Its progress is deleted. If it is registered again, it does not make up for missed runs.";
        return actions(resume, action("Remove", "job-remove", { name }, [`Remove the job ${name}?`, text], "danger"));
    }
    const effect = "The run starts again unless the job is paused. Its effects outside the store may be repeated.";
    const cancel = [`Cancel the run of ${name}?`, effect, "Stop the run"];
    return problem ? null : actions(
        run && action("Cancel run", "job-cancel", { name, fencingToken: run.fencingToken }, cancel, "danger"),
        !run && !isPaused && action("Run now", "job-run", { name }, [`Run ${name} now?`, "A failing run is retried. Otherwise an extra run starts."]),
        resume || action("Pause", "job-pause", { name }));
}

function describe(job) {
    return [
        noted(element("b", {}, job.name), job.schedule),
        stateOf(job),
        job.lastRun ? noted(time(job.lastRun.dueTime), `completed ${time(job.lastRun.endedAt)}`) : "none",
        noted(job.nextRun && !job.isPaused && job.replicas > 0 ? time(job.nextRun) : "none",
            job.isRunRequested ? "A run is requested." : job.pending && `unfinished: ${time(job.pending)}`),
        job.lastFailure ? noted(job.lastFailure.error, time(job.lastFailure.endedAt)) : "none",
        controls(job),
    ];
}
