using System.Runtime.ExceptionServices;
using RaftKv.Coordination;
using RaftKv.Objects;

namespace RaftKv.Hosting.Running;

/// <summary>Runs a leader service. Each call campaigns, leads and resigns, so another replica can lead during the pause after a failure.</summary>
internal sealed class LeaderServiceLoop(
    string name, CrossAssemblyVersionElection election, Func<Leadership, CancellationToken, Task> lead, BackgroundWorkGate gate, TimeProvider clock,
    CancellationToken stoppingToken)
    : SupervisedLoop(clock, pauseMax: TimeSpan.FromSeconds(30), healthyRunMin: RecoveryTime)
{
    /// <summary>The failure of the election itself that has ended the loop, such as a closed store.</summary>
    public ExceptionDispatchInfo? ElectionFailure { get; private set; }

    protected override bool IsHeld => !stoppingToken.IsCancellationRequested;

    protected override async Task<NextStep> CallAsync()
    {
        bool isLeading = false;
        try
        {
            NextStep next = NextStep.Stop;
            await foreach (Leadership leadership in election.LeadAsync(stoppingToken).ConfigureAwait(false))
            {
                // Pass the leadership on. One that began before the shutdown continues, because draining requests may depend on it.
                if (gate.StoppingToken.IsCancellationRequested)
                    break;
                isLeading = true;
                next = await LeadAsync(leadership).ConfigureAwait(false);
                isLeading = false;
                break;
            }
            return next;
        }
        catch (Exception failure) when (ObjectFaultRegistry.FindFaultCheck(failure) is { } faultPersists)
        {
            // A replica whose object is running takes over the work.
            HostingLog.TurnEnded(gate.Logger, name, failure.Message);
            while (faultPersists() && !stoppingToken.IsCancellationRequested)
                await Task.Delay(PauseMin, Clock, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return NextStep.RetryAfterPause;
        }
        catch (Exception failure) when (IsTransient(failure))
        {
            HostingLog.TurnEnded(gate.Logger, name, failure.Message);
            return NextStep.RetryAfterPause;
        }
        catch (Exception failure) when (!isLeading)
        {
            ElectionFailure = ExceptionDispatchInfo.Capture(failure);
            return NextStep.Stop;
        }
    }

    protected override CancellationToken GetPauseToken(bool hasFailed) => stoppingToken;

    protected override void OnFailed(Exception failure, TimeSpan pause) =>
        HostingLog.LeaderServiceFailed(gate.Logger, name, pause.TotalSeconds, failure);

    private static bool IsTransient(Exception failure) => AttemptOutcome.CausesOf(failure).Any(TransientFailureClassifier.IsTransient);

    private async Task<NextStep> LeadAsync(Leadership leadership)
    {
        // The application's code may start traces.
        GuardedActivity.Current = null;
        try
        {
            await BlockingMethodRunner.RunAsync(Clock, () => lead(leadership, leadership.Lost)).ConfigureAwait(false);
            // Without this pause, work that returns immediately would cause elections as fast as the cluster can write.
            await Task.Delay(PauseMin, Clock, leadership.Lost).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (leadership.Lost.IsCancellationRequested)
        {
            // The leadership has ended, so the replica campaigns again.
        }
        catch (Exception failure) when (!leadership.IsHeld && !IsTransient(failure) && ObjectFaultRegistry.FindFaultCheck(failure) is null)
        {
            // gRPC and database drivers report cancellation with their own exception types.
            HostingLog.FailedAfterLeadership(gate.Logger, name, failure);
            return NextStep.RetryAfterPause;
        }
        return NextStep.Repeat;
    }
}
