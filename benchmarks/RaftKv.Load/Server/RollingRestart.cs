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
        List<Task<Sample>> seconds = [];
        Task restarts = RestartAsync(cluster, TimeSpan.FromSeconds(options.Seconds / 4d));
        using PeriodicTimer timer = new(TimeSpan.FromSeconds(1));
        // A second starts when it is due, even if requests of the previous one still wait.
        for (; !restarts.IsCompleted; await timer.WaitForNextTickAsync())
            seconds.Add(OpenLoop.RunAsync(Rate, 1, TryAsync));
        Sample[] samples = await Task.WhenAll(seconds);
        await restarts;
        readings.Add($"{What}: slowest request", samples.Max(sample => sample.Millis(1)), "ms", Target.AtMost(SlowestMillisMax));
        readings.Add($"{What}: failed requests", failed, "", Target.AtMost(0));

        Task RequestAsync(int number) =>
            number % 2 == 0 ? client.PutAsync(keys.AnyKey().Memory, keys.Value().Memory).AsTask() : client.GetAsync(keys.AnyKey().Memory).AsTask();

        async Task TryAsync(int number)
        {
            try
            {
                await RequestAsync(number);
            }
            catch (RaftKvException)
            {
                Interlocked.Increment(ref failed);
            }
        }
    }

    private static async Task RestartAsync(ServerCluster cluster, TimeSpan pause)
    {
        foreach (ServerProcess member in cluster.Members)
        {
            await Task.Delay(pause);
            await member.StopAsync();
            member.Start();
            await cluster.WaitForAsync(member);
        }
        await Task.Delay(pause);
    }
}
