using System.Diagnostics;

namespace RaftKv.Released.Behavior;

/// <summary>Runs all scenarios without tracing and then with it, and prints their observations in a fixed order.</summary>
internal static class ScenarioRunner
{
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
        List<(Observer Observer, Task<bool> HasFinished)> runs = [];
        foreach (Scenario scenario in ScenarioCatalog.All)
        {
            foreach (Access access in scenario.Accesses)
            {
                Observer observer = new($"{scenario.Name}/{access.ToString().ToLowerInvariant()}/{tracing}", access, etcdUrl);
                if (observer.Name.Contains(filter, StringComparison.Ordinal))
                    runs.Add((observer, RunOneAsync(scenario, observer)));
            }
        }

        bool[] haveFinished = await Task.WhenAll(runs.Select(run => run.HasFinished));
        Console.Out.Write(string.Concat(runs.SelectMany(run => run.Observer.Lines).Select(line => line + "\n")));
        return !haveFinished.Contains(false);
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
