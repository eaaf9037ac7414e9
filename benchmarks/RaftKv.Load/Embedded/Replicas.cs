using System.Diagnostics;

namespace RaftKv.Load.Embedded;

/// <summary>Processes with default options: how soon one joins, what one of twenty costs, how soon a voter is replaced.</summary>
internal sealed class Replicas : IMeasurement
{
    // Connections and threads that only a start needs have ended by then.
    private static readonly TimeSpan Rest = TimeSpan.FromSeconds(8);

    public string Name => "replicas";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        List<ReplicaProcess> all = [.. Enumerable.Range(1, 3).Select(number => ReplicaProcess.Start(number, directory))];
        try
        {
            foreach (ReplicaProcess initialMember in all)
                await UntilAsync(initialMember, "ready", 1);
            int ofThree = await ThreadsAsync(all, all);
            List<double> seconds = [];
            while (all.Count < options.ReplicaCount)
            {
                long start = Stopwatch.GetTimestamp();
                all.Add(ReplicaProcess.Start(all.Count + 1, directory));
                await UntilAsync(all[^1], "ready", 1);
                seconds.Add(Stopwatch.GetElapsedTime(start).TotalSeconds);
            }

            seconds.Sort();
            int ofLearner = await ThreadsAsync(all, await WhereAsync(all, "votes", 0));
            Figure threads = Figure.Against(
                $"threads of a learner of {all.Count}; of a follower of 3", ofLearner, ofThree, "", "no more", ofLearner <= ofThree);
            return
            [
                Figure.Below($"an empty replica's process is ready: median of {seconds.Count}", seconds[seconds.Count / 2], 2, "s"),
                Figure.Below($"an empty replica's process is ready: worst of {seconds.Count}", seconds[^1], 2, "s"),
                .. OperatingSystem.IsLinux() ? [threads] : Array.Empty<Figure>(),
                Figure.Below("a voter is replaced after kill -9: a follower", await ReplaceAsync(all, leads: 0), 15, "s"),
                Figure.Below("a voter is replaced after kill -9: the leader", await ReplaceAsync(all, leads: 1), 15, "s"),
            ];
        }
        finally
        {
            all.ForEach(replica => replica.Dispose());
        }
    }

    // The most that one of some followers has, after all have written and read.
    private static async Task<int> ThreadsAsync(List<ReplicaProcess> all, List<ReplicaProcess> counted)
    {
        await Task.WhenAll(all.Select(replica => replica.QueryAsync("write")));
        if (!OperatingSystem.IsLinux())
            return 0;
        await Task.Delay(Rest);
        return (await Task.WhenAll((await WhereAsync(counted, "leads", 0)).Select(replica => replica.QueryAsync("threads")))).Max();
    }

    private static async Task<double> ReplaceAsync(List<ReplicaProcess> all, int leads)
    {
        ReplicaProcess victim = (await WhereAsync(await WhereAsync(all, "votes", 1), "leads", leads))[0];
        long start = Stopwatch.GetTimestamp();
        victim.Dispose();
        all.Remove(victim);
        await UntilAsync(all[^1], "healthy", 0);
        await UntilAsync(all[^1], "healthy", 1, async () => (await WhereAsync(all, "votes", 1)).Count == 3);
        return Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    private static async Task<List<ReplicaProcess>> WhereAsync(List<ReplicaProcess> replicas, string query, int response)
    {
        int[] responses = await Task.WhenAll(replicas.Select(replica => replica.QueryAsync(query)));
        return [.. replicas.Where((_, at) => responses[at] == response)];
    }

    private static async Task UntilAsync(ReplicaProcess replica, string query, int response, Func<Task<bool>>? also = null)
    {
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(2));
        while (await replica.QueryAsync(query) != response || (also is not null && !await also()))
            await Task.Delay(TimeSpan.FromMilliseconds(20), deadline.Token);
    }
}
