using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Hosting;

namespace RaftKv.Released.Behavior;

internal static class JobScenarios
{
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    public static async Task RunsAsync(Observer see)
    {
        await using TestStore test = await TestStore.OpenAsync(see);
        await RunAsync(see, test.Store, "interval", Day, builder => builder.AddJob<Job>("interval", Day), lastDue: 2);
        await RunAsync(see, test.Store, "cron", Day, builder => builder.AddJob<Job>("cron", "30 2 * * *", "UTC"), lastDue: 2);
        await RunAsync(see, test.Store, "missed", 3 * Day, builder => builder.AddJob<Job>("missed", Day), lastDue: 4);
        await RunAsync(see, test.Store, "all", 3 * Day, builder => builder.AddJob<Job>("all", Day, MissedRuns.RunAll), lastDue: 4);
    }

    // The job's first attempt throws, and its second has a false condition. The scenario ends with the run for the day lastDue of the month.
    private static async Task RunAsync(Observer see, IKeyValueStore store, string name, TimeSpan jump, Action<RaftKvBuilder> addJob, int lastDue)
    {
        FakeTimeProvider clock = new(TestStore.Epoch);
        ConcurrentQueue<JobRun> runs = new();
        Job job = new(run =>
        {
            runs.Enqueue(run);
            run.CommitOnCompletion(Transaction.When(Compare.Version("missing").Equal(runs.Count == 2 ? 1 : 0))
                .Then(Operation.Put($"{name}/{run.DueTime.Day}", $"attempt {runs.Count}")));
            if (runs.Count == 1)
                throw new FormatException("broken");
        });
        await using TestApplication application = await TestApplication.StartAsync(store, builder =>
        {
            builder.Services.AddSingleton<TimeProvider>(clock).AddSingleton(job);
            addJob(builder);
        });
        await Wait.ForKeysAsync(store, $"raftkv/jobs/{name}/state", 1);
        clock.Advance(jump);

        // These steps end the delays between attempts. Within the limit of the wait, they do not add up to the next due time.
        await Wait.UntilAsync(async () =>
        {
            clock.Advance(TimeSpan.FromSeconds(1));
            return await store.GetAsync($"{name}/{lastDue}") is not null;
        });
        see.Note($"{name}, due times", runs.Select(run => run.DueTime));
        see.Note($"{name}, fencing tokens grow", runs.Zip(runs.Skip(1)).All(pair => pair.First.FencingToken < pair.Second.FencingToken));
        RangeResult committed = await store.RangeAsync(KeyRange.Prefix($"{name}/"));
        see.Note($"{name}, committed", committed.Items.Select(pair => $"{pair.KeyText}={pair.ValueText}"));
    }

    internal sealed class Job(Action<JobRun> work) : IScheduledJob
    {
        public Task RunAsync(JobRun run, CancellationToken cancellationToken)
        {
            work(run);
            return Task.CompletedTask;
        }
    }
}
