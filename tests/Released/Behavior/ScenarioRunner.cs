using System.Diagnostics;

namespace RaftKv.Released.Behavior;

/// <summary>Runs all scenarios without tracing and then with it, and prints their observations in a fixed order.</summary>
internal static class ScenarioRunner
{
    // Each run has a store with several threads, and the tests that run beside this program need the processors too.
    private const int ConcurrentRunsMax = 8;

    private static readonly ActivitySource Source = new("RaftKv.Behavior");

    /// <param name="etcdUrl">The client URL of an etcd.</param>
    /// <param name="filter">Only the scenarios whose name contains this text run.</param>
    /// <returns>The exit code, which is 1 if a scenario did not reach its end.</returns>
    public static async Task<int> RunAsync(string etcdUrl, string filter)
    {
        bool untracedHaveFinished = await RunAllAsync("untraced", etcdUrl, filter);

        // The library asks whether the process has any listener, so the two halves cannot overlap.
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name.StartsWith("RaftKv", StringComparison.Ordinal),
            Sample = (ref _) => ActivitySamplingResult.AllDataAndRecorded,
        };
        ActivitySource.AddActivityListener(listener);
        return await RunAllAsync("traced", etcdUrl, filter) && untracedHaveFinished ? 0 : 1;
    }

    private static async Task<bool> RunAllAsync(string tracing, string etcdUrl, string filter)
    {
        (Scenario Scenario, Observer Observer)[] runs =
        [
            .. from scenario in ScenarioCatalog.All
               from access in scenario.Accesses
               let name = $"{scenario.Name}/{access.ToString().ToLowerInvariant()}/{tracing}"
               where name.Contains(filter, StringComparison.Ordinal)
               select (scenario, new Observer(name, access, etcdUrl)),
        ];
        int unfinished = 0;
        await Parallel.ForEachAsync(runs, new ParallelOptions { MaxDegreeOfParallelism = ConcurrentRunsMax }, async (run, _) =>
        {
            if (!await RunOneAsync(run.Scenario, run.Observer))
                Interlocked.Increment(ref unfinished);
        });
        Console.Out.Write(string.Concat(runs.SelectMany(run => run.Observer.Lines).Select(line => line + "\n")));
        return unfinished == 0;
    }

    private static async Task<bool> RunOneAsync(Scenario scenario, Observer observer)
    {
        if (typeof(KeyValueStore).Assembly.GetName().Version < scenario.Since)
        {
            observer.End("not in this release");
            return true;
        }

        Task run = Task.Run(async () =>
        {
            using Activity? trace = Source.StartActivity(scenario.Name);
            await scenario.RunAsync(observer);
        });
        await run.WaitAsync(2 * Wait.Limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!run.IsCompleted)
        {
            observer.End("hangs");
            return false;
        }

        try
        {
            await run;
            observer.End("finished");
            return true;
        }
        catch (Exception failure)
        {
            observer.End($"throws {Describe.Value(failure)}");
            Console.Error.WriteLine($"{observer.Name}: {failure}");
            return false;
        }
    }
}
