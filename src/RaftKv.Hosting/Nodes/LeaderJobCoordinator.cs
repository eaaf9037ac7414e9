using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Running;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Hosting.Nodes;

/// <summary>Tracks all leader jobs of a node, so that a shutdown hands over the leadership only after they have ended. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source has no timer, and a job may outlive the node.")]
internal sealed class LeaderJobCoordinator(TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan HandoverDelayMax = TimeSpan.FromSeconds(3);

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stoppingSource = new();
    private readonly TaskCompletionSource _runsEnded = new();
    private int _runCount;
    private bool _isStopping;
    private Term _lastSuspendedTerm;

    public LeaderWorkRegistry Registry { get; } = new();

    /// <summary>Canceled when the node begins to shut down. Its callbacks must not run the application's code.</summary>
    public CancellationToken StoppingToken => _stoppingSource.Token;

    /// <summary>Whether the node is shutting down while a job still runs.</summary>
    public bool DelaysHandover => StoppingToken.IsCancellationRequested && !_runsEnded.Task.IsCompleted;

    /// <summary>Runs a job once, unless the node is shutting down.</summary>
    public async Task RunAsync(Func<Task> job)
    {
        lock (_lock)
        {
            if (_isStopping)
                return;
            _runCount++;
        }
        try
        {
            await job().ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _runCount--;
            SignalIfRunsEnded();
        }
    }

    /// <summary>Warns that the leader runs no jobs, once for all jobs of a term.</summary>
    public void ReportSuspended(Term term)
    {
        lock (_lock)
        {
            if (term <= _lastSuspendedTerm)
                return;
            _lastSuspendedTerm = term;
        }
        HostingLog.LeaderJobsSuspended(logger, term);
    }

    /// <summary>Cancels the jobs and starts to drain the node, if it is open. Completes like <see cref="RaftNode.PrepareStopAsync"/>.</summary>
    public Task PrepareStopAsync(RaftNode? node, TimeSpan gracePeriod)
    {
        bool isFirstCall;
        lock (_lock)
        {
            isFirstCall = !_isStopping;
            _isStopping = true;
        }
        SignalIfRunsEnded();
        _stoppingSource.Cancel();
        if (node is null)
            return Task.CompletedTask;
        // Draining cannot wait for the jobs: members that stop together keep the quorum only for those that have announced their shutdown.
        bool defersHandover = DelaysHandover;
        Task handoverTask = node.DrainAsync(gracePeriod, defersHandover);
        if (isFirstCall && defersHandover)
            _ = HandOverAfterRunsAsync(node, gracePeriod);
        return handoverTask.ToApplication();
    }

    private void SignalIfRunsEnded()
    {
        lock (_lock)
        {
            if (!_isStopping || _runCount > 0)
                return;
        }
        _runsEnded.TrySetResult();
    }

    // Awaits in place, so that the limit also holds while the thread pool is starved.
    private async Task HandOverAfterRunsAsync(RaftNode node, TimeSpan gracePeriod)
    {
        // A short grace period must leave time for the handover itself.
        TimeSpan limit = gracePeriod == Timeout.InfiniteTimeSpan || gracePeriod / 2 > HandoverDelayMax ? HandoverDelayMax : gracePeriod / 2;
        try
        {
            await _runsEnded.Task.OrTimedOut(limit, TimerThreadTimeProvider.ReplaceIfSystemClock(time)).InPlace();
        }
        catch (TimeoutException)
        {
            HostingLog.LeaderJobOverdue(logger, limit.TotalSeconds);
        }
        await node.DrainAsync(gracePeriod, defersHandover: false).InPlace();
    }
}
