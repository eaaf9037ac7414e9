namespace RaftKv.WebConsole.Members;

/// <summary>Records events and chart samples while the application runs. It uses only local state, and sends and writes nothing.</summary>
internal sealed class ConsoleEventAndChartPoller(KeyValueStore store, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    public ClusterEventRecorder EventRecorder { get; } = new(store, time);

    public ChartMetricsRecorder ChartRecorder { get; } = new(store, time);

    public void Start(CancellationToken stopping)
    {
        _ = Task.Run(() => EventRecorder.RecordLeaderChangesAsync(stopping), stopping);
        _ = Task.Run(() => PollAsync(stopping), stopping);
    }

    public void Dispose() => ChartRecorder.Dispose();

    private async Task PollAsync(CancellationToken stopping)
    {
        using PeriodicTimer timer = new(PollInterval, time);
        do
        {
            EventRecorder.RecordMemberAndAlarmChanges();
            ChartRecorder.TakeSampleIfDue();
        }
        while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false));
    }
}
