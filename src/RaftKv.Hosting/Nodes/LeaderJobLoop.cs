using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Running;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting.Nodes;

/// <summary>Runs a leader job until it returns or its term ends. The member keeps leading after a failure.</summary>
/// <param name="node">The node.</param>
/// <param name="term">The term in which it leads.</param>
/// <param name="runJob">Runs the job once.</param>
/// <param name="logger">The node's log.</param>
/// <param name="clock">The node's clock.</param>
/// <param name="ended">Canceled when the leadership ends or the application stops.</param>
/// <param name="stopping">Canceled when the application stops.</param>
internal sealed class LeaderJobLoop(
    RaftNode node, Term term, Func<Task> runJob, ILogger logger, TimeProvider clock, CancellationToken ended, CancellationToken stopping)
    : SupervisedLoop(clock, pauseMax: TimeSpan.FromMinutes(1), HealthyRunMin)
{
    // Longer than the usual timeouts of the calls that a job makes.
    private static readonly TimeSpan HealthyRunMin = TimeSpan.FromMinutes(10);

    private bool _hasStarted;

    // The status is checked too, because a request can fail before the token is canceled.
    protected override bool IsHeld => !ended.IsCancellationRequested && (!_hasStarted || node.Status.TermIfLeader == term);

    protected override async Task<NextStep> CallAsync()
    {
        _hasStarted = true;
        try
        {
            // A busy thread pool may get here after the leadership has ended.
            ended.ThrowIfCancellationRequested();
            await BlockingMethodRunner.RunAsync(Clock, runJob).ConfigureAwait(false);
            return NextStep.Stop;
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            return NextStep.Stop;
        }
        catch (Exception failure) when (!IsHeld || AttemptOutcome.CausesOf(failure).Any(TransientFailureClassifier.IsTransient))
        {
            HostingLog.LeaderJobInterrupted(logger, term, failure);
            return NextStep.RetryAfterPause;
        }
    }

    // The pause after an interruption outlasts the term, so that frequent elections do not restart the job faster.
    protected override CancellationToken GetPauseToken(bool hasFailed) => hasFailed ? ended : stopping;

    protected override void OnFailed(Exception failure, TimeSpan pause) => HostingLog.LeaderJobFailed(logger, term, pause.TotalSeconds, failure);
}
