import { count, element, noted, refill, table } from "./dom.js";
import { read } from "./calls.js";

export function jobsView(main) {
    const list = element("section", {}, element("p", { class: "quiet" }, "Reading…"));
    main.append(element("h1", {}, "Scheduled jobs"), list);
    let isLoading = false;

    async function load() {
        if (isLoading)
            return;
        isLoading = true;
        try {
            const { jobs, hasMore } = await read("jobs");
            refill(list, [
                jobs.length === 0
                    ? element("p", { class: "quiet" }, "No job is registered.")
                    : table(["Job", "Status", "Last run", "Next run", "Last error"], jobs.map(describe)),
                ...hasMore ? [element("p", { class: "quiet" }, "More jobs are not listed.")] : [],
            ]);
        } catch (failed) {
            refill(list, [element("p", { class: "bad" }, failed.message)]);
        } finally {
            isLoading = false;
        }
    }

    load();
    return { update: load };
}

// Keeps the offset of the job's time zone, so that a time reads as in its schedule.
const time = text => text.replace("T", " ").replace(/(\.\d+)?([+-]\d\d:\d\d)$/, " $2").replace("+00:00", "UTC");

function status({ problem, replicas, pending, failures }) {
    const bad = text => element("span", { class: "bad" }, text);
    if (problem)
        return noted(bad("Unreadable"), problem);
    if (replicas === 0)
        return noted(bad("Stopped"), "No replica has this job.");
    if (failures > 0)
        return noted(bad("Failing"), `due ${time(pending)}, failed attempts: ${count(failures)}`);
    return pending ? noted("Running", `due ${time(pending)}`) : noted("Waiting", `replicas: ${count(replicas)}`);
}

function describe(job) {
    return [
        noted(job.name, job.schedule),
        status(job),
        job.lastRun ? noted(time(job.lastRun.dueTime), `completed ${time(job.lastRun.endedAt)}`) : "none",
        job.nextRun ? time(job.nextRun) : "",
        job.lastFailure ? noted(job.lastFailure.error, time(job.lastFailure.endedAt)) : "none",
    ];
}
