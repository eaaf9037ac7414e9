using RaftKv.Diagnostics;
using RaftKv.Hosting.Work;

namespace RaftKv.WebConsole.Members;

/// <summary>Looks for stuck work on demand. Reading queues needs a quorum, so the overview waits only briefly. Not thread-safe.</summary>
internal sealed class WorkExaminer(WorkOperations work, TimeProvider time)
{
    // Longer than the interval of the members' examination, because counting a long queue reads all its keys.
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(2);

    private Task _running = Task.CompletedTask;
    private volatile IReadOnlyList<Finding> _latest = [];
    private long? _endedAt;

    /// <summary>Returns the latest findings.</summary>
    public async Task<IReadOnlyList<Finding>> GetAsync()
    {
        if (_running.IsCompleted && (_endedAt is not { } ended || time.GetElapsedTime(ended) >= Interval))
        {
            _running = Task.Run(ExamineAsync);
            await _running.WaitAsync(WaitMax, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        return _latest;
    }

    private async Task ExamineAsync()
    {
        try
        {
            _latest = await work.ExamineAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            // The message is left to the pages, which check whether the user may see the keys that it names.
            string text = $"Jobs and queues could not be examined ({failure.GetType().Name}).";
            _latest = [new Finding(CheckNames.Queue, IsCritical: false, [], text, "If this persists, open the pages Jobs and Queues for the error.")];
        }
        _endedAt = time.GetTimestamp();
    }
}
