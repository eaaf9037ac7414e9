namespace RaftKv.WebConsole.Members;

/// <summary>Records events and chart samples while the application runs. It uses only local state, and sends and writes nothing.</summary>
internal sealed class ConsoleMonitor(KeyValueStore store, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    public ClusterEventRecorder Events { get; } = new(store, time);

    public ChartRecorder Charts { get; } = new(store, time);

    public void Start(CancellationToken stopping)
    {
        _ = Task.Run(() => Events.RecordLeaderChangesAsync(stopping), stopping);
        _ = Task.Run(() => PollAsync(stopping), stopping);
    }

    public void Dispose() => Charts.Dispose();

    private async Task PollAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Interval, time);
        do
        {
            Events.RecordChanges();
            Charts.Sample();
        }
        while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false));
    }
}
