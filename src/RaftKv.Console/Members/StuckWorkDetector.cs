using RaftKv.Diagnostics;
using RaftKv.Hosting.Work;

namespace RaftKv.WebConsole.Members;

/// <summary>Looks for stuck work on demand. Reading queues needs a quorum, so the overview waits only briefly. Not thread-safe.</summary>
internal sealed class StuckWorkDetector(JobAndQueueAdminHandler adminHandler, TimeProvider time)
{
    // Longer than the interval of the members' examination, because counting a long queue reads all its keys.
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RefreshWaitMax = TimeSpan.FromSeconds(2);

    private Task _refreshTask = Task.CompletedTask;
    private volatile IReadOnlyList<Finding> _latestFindings = [];
    private long? _lastRefreshTimestamp;

    /// <summary>Returns the latest findings.</summary>
    public async Task<IReadOnlyList<Finding>> GetFindingsAsync()
    {
        if (_refreshTask.IsCompleted && (_lastRefreshTimestamp is not { } refreshedAt || time.GetElapsedTime(refreshedAt) >= RefreshInterval))
        {
            _refreshTask = Task.Run(RefreshAsync);
            await _refreshTask.WaitAsync(RefreshWaitMax, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        return _latestFindings;
    }

    private async Task RefreshAsync()
    {
        try
        {
            _latestFindings = await adminHandler.FindStuckWorkAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            // The message is left to the pages, which check whether the user may see the keys that it names.
            string text = $"Jobs and queues could not be examined ({failure.GetType().Name}).";
            _latestFindings =
                [new Finding(CheckNames.Queue, IsCritical: false, [], text, "If this persists, open the pages Jobs and Queues for the error.")];
        }
        _lastRefreshTimestamp = time.GetTimestamp();
    }
}
