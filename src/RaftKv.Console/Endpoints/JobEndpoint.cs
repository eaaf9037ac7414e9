using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Hosting.Jobs;
using RaftKv.WebConsole.Answers;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Scheduled jobs, including those of clients. They are read from this member's copy, so the page works without a leader.</summary>
internal sealed class JobEndpoint(KeyValueStore store, ConsoleGate gate)
{
    private const int KeysMax = 5000;

    public void Map(RouteGroupBuilder console) => console.MapGet("api/jobs", gate.Read(SendAsync));

    private static JobAnswer Describe(string name, int replicas, KeyValue stored)
    {
        try
        {
            JobState state = JobState.Read(stored);
            return new JobAnswer(name, replicas)
            {
                Schedule = state.Schedule.ToString(),
                Pending = state.Pending,
                Failures = state.Failures,
                NextRun = state.RetryAt
                    ?? (JobSchedule.TryCreate(state.Schedule, out JobSchedule? schedule, out _) ? state.FindNext(schedule) : null),
                LastRun = state.LastRun,
                LastFailure = state.LastFailure,
            };
        }
        catch (InvalidDataException unreadable)
        {
            return new JobAnswer(name, replicas) { Problem = unreadable.Message };
        }
    }

    private async Task SendAsync(HttpContext context)
    {
        ConfidentialKeys hidden = await gate.HiddenFromAsync(context).ConfigureAwait(false);
        RangeOptions local = new() { Serializable = true, Limit = KeysMax };
        RangeResult found = await store.RangeAsync(KeyRange.Prefix(JobDefinition.KeyRoot), local, context.RequestAborted).ConfigureAwait(false);
        JobAnswer[] jobs =
        [
            .. found.Items.Where(pair => !hidden.Contains(pair.Key))
                .GroupBy(static pair => pair.KeyText[JobDefinition.KeyRoot.Length..].Split('/')[0])
                .SelectMany(static keys => keys.Where(pair => pair.KeyText == JobDefinition.StateKeyOf(keys.Key))
                    .Select(state => Describe(keys.Key, keys.Count(ContenderKey.Is), state))),
        ];
        await ConsoleGate.SendAsync(context, new JobsAnswer(jobs, found.More), ConsoleJson.Default.JobsAnswer).ConfigureAwait(false);
    }
}
