using RaftKv.Client;
using RaftKv.Node;

namespace RaftKv.Load.Server;

/// <summary>Each member in turn is stopped by SIGTERM and started again, while <see cref="RaftKvClient"/> puts and reads at a fixed rate.</summary>
internal sealed class RollingRestart : ServerComparison
{
    private const int Rate = 500;
    private const string What = "rolling restart at 500 requests/s";

    // A tenth of the election timeout.
    private const int SlowestMillisMax = 100;

    public override string Name => "restart";

    protected override bool Alternates => true;

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        KeySet keys = new(options.Keys ?? 1000, options.Size);
        await using RaftKvClient client = cluster.OpenClient();
        await OpenLoop.RunAsync(Rate, options.WarmUpSeconds, RequestAsync);
        int failed = 0;
        Task<Sample> load = OpenLoop.RunAsync(Rate, options.Seconds, async number =>
        {
            try
            {
                await RequestAsync(number);
            }
            catch (RaftKvException)
            {
                Interlocked.Increment(ref failed);
            }
        });
        foreach (ServerProcess member in cluster.Members)
        {
            await Task.Delay(TimeSpan.FromSeconds(options.Seconds / 10d));
            await member.StopAsync();
            member.Start();
            await cluster.WaitForAsync(member);
        }
        if (load.IsCompleted)
            throw new TimeoutException("The restarts took longer than the load: raise --seconds.");
        Sample sample = await load;
        readings.Add($"{What}: slowest request", sample.Millis(1), "ms", Target.AtMost(SlowestMillisMax));
        readings.Add($"{What}: p99", sample.Millis(0.99), "ms");
        readings.Add($"{What}: failed requests", failed, "", Target.AtMost(0));

        Task RequestAsync(int number) =>
            number % 2 == 0 ? client.PutAsync(keys.AnyKey().Memory, keys.Value().Memory).AsTask() : client.GetAsync(keys.AnyKey().Memory).AsTask();
    }
}
