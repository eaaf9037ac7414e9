using System.Text.Json;
using RaftKv.Load.Databases;

namespace RaftKv.Load.Overload;

/// <summary>Takes three <see cref="OverloadReplica"/> processes through the steps of each row.</summary>
/// <param name="replicas">The application processes.</param>
/// <param name="servers">Their servers, or null if they embed the members.</param>
/// <param name="options">The durations and sizes.</param>
internal sealed class OverloadDriver(Deployment replicas, ServerCluster? servers, LoadOptions options)
{
    private const int SmallBytes = 1000;
    private const int LargeBytes = 50_000;
    private const int ImportWorkers = 1000;
    private const int LinkWorkers = 32;
    private const int ImportWorkersSeconds = 2;
    private const int LinkWorkersSeconds = 3;

    private static readonly int[] All = [.. Enumerable.Range(0, Deployment.Processes)];

    private bool _isWarm;
    private double? _linkCapacity;

    private int ImportCalls => options.Puts ?? 100_000;

    public async Task<OverloadResult> MeasureAsync(OverloadRow row)
    {
        // Returns the previous row's memory, which would count toward this row's peak.
        await replicas.SendAsync("collect");
        // Clients have no leader among them.
        int leader = Math.Max(0, Array.FindIndex(await replicas.SendAsync("leads"), static one => one is [1]));
        int[] leaderFirst = [.. All.Select(offset => (leader + offset) % All.Length)];
        int[] flooders = row.AllFlood ? leaderFirst : [leaderFirst[options.FloodsLeader ? 0 : 1]];
        (Flood flood, double capacity) = await PlanAsync(row, flooders[0], leader);
        await PrepareAsync(flooders, flood);
        await replicas.SendAsync($"acquire {row.Name}");
        await Task.WhenAll(All.Select(number => replicas.SendAsync(number, $"start {row.Kind == CallKind.Range || !flooders.Contains(number)}")));
        // The waiters join their locks' queues meanwhile.
        await Task.Delay(500);

        long term = await TermAsync();
        Usage before = await replicas.UsageAsync();
        Task<CallOutcomes[]> calls = SendAsync<CallOutcomes>(flooders, "flood");
        long peakBytes = await PeakBytesAsync(calls);
        CallOutcomes[] outcomes = await calls;
        Usage used = await replicas.UsageAsync() - before;
        await replicas.SendAsync("recover");
        await replicas.SendAsync("stop");
        BackgroundWork.Report[] reports = await SendAsync<BackgroundWork.Report>(All, "release");
        long stored = (await SendAsync<long>(flooders, "stored")).Sum();
        DocumentWorker.Report[] documents = row.Cancels ? await SendAsync<DocumentWorker.Report>(flooders, "documents") : [];
        long elections = await TermAsync() - term;
        // The code gets faster for minutes, so a comparison with only the earlier workers would flatter the import.
        if (row.IsImport)
            capacity = (capacity + await WorkersRateAsync(flooders[0], flood)) / 2;
        return new OverloadResult(flood, capacity, outcomes, reports, documents, stored, elections, peakBytes, used);
    }

    // Returns the row's flood, and the rate of the same calls from callers that wait.
    private async Task<(Flood Flood, double Capacity)> PlanAsync(OverloadRow row, int flooder, int leader)
    {
        if (row.Kind == CallKind.Range)
            return (new Flood(row.Kind, options.ClientsOr(100)[0], LargeBytes), 0);
        if (!row.UsesLink)
        {
            Flood import = new(row.Kind, ImportCalls, SmallBytes);
            // Only a burst runs the code for waiting writes.
            for (int burst = 0; burst < 3; burst++)
                await RateAsync([flooder], import with { Count = 1 + (ImportCalls / 10) });
            await WarmUpAsync([flooder], import with { Count = 1 + (ImportCalls / 5), Workers = ImportWorkers, Seconds = 1 });
            return (import, await WorkersRateAsync(flooder, import));
        }
        if (_linkCapacity is null)
        {
            // The link carries too few large puts for the JIT compiler to optimize their code soon.
            Flood puts = new(row.Kind, int.MaxValue, LargeBytes) { Workers = LinkWorkers, Seconds = LinkWorkersSeconds };
            await WarmUpAsync(All, puts with { ValueBytes = SmallBytes, Seconds = 1 });
            _linkCapacity = Math.Max(await RateAsync([flooder], puts), await RateAsync([leader], puts));
        }
        int seconds = Math.Max(options.SecondsOr(row.Seconds), row.Cancels ? OverloadResult.SettlingSeconds + 1 : 1);
        int rate = row.Multiple > 0 ? (int)(row.Multiple * _linkCapacity.Value) : row.PerSecond;
        return (new Flood(row.Kind, rate * seconds, LargeBytes) { PerSecond = rate, Seconds = seconds, Cancels = row.Cancels }, _linkCapacity.Value);
    }

    private async Task WarmUpAsync(int[] senders, Flood flood)
    {
        // New processes also have to compile the code that all kinds of calls share.
        await replicas.WarmUpAsync(() => RateAsync(senders, flood), options.WarmUpSecondsOr(4) * (_isWarm ? 1 : 4));
        _isWarm = true;
    }

    private Task<double> WorkersRateAsync(int sender, Flood import) =>
        RateAsync([sender], import with { Workers = ImportWorkers, Seconds = ImportWorkersSeconds });

    private async Task<double> RateAsync(int[] senders, Flood flood)
    {
        await PrepareAsync(senders, flood);
        CallOutcomes[] outcomes = await SendAsync<CallOutcomes>(senders, "flood");
        foreach (CallOutcomes one in outcomes.Where(static one => one.Failed > 0))
            Console.WriteLine($"{one.Failed} calls of {flood.Workers} waiting workers failed: {string.Join(' ', one.Messages)}");
        return outcomes.Sum(static one => one.Succeeded / one.LastEndSeconds);
    }

    private async Task<long> PeakBytesAsync(Task until)
    {
        long peak = 0;
        do
        {
            await until.WaitAsync(TimeSpan.FromMilliseconds(200)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            peak = Math.Max(peak, Math.Max(replicas.ResidentBytesMax, servers?.Members.Max(static member => member.ResidentBytes) ?? 0));
        }
        while (!until.IsCompleted);
        return peak;
    }

    private async Task<long> TermAsync()
    {
        if (servers is null)
            return (await SendAsync<long>(All, "term")).Max();
        using ApiConnection connection = servers.Connect();
        return (long)(await connection.StatusAsync()).RaftTerm;
    }

    private Task<double[][]> PrepareAsync(int[] senders, Flood flood) => SendAsync<double[]>(senders, $"prepare {JsonSerializer.Serialize(flood)}");

    private Task<T[]> SendAsync<T>(int[] numbers, string command) => Task.WhenAll(numbers.Select(number => replicas.SendAsync<T>(number, command)));
}
