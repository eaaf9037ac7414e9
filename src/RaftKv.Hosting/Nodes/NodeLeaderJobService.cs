using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.Running;
using RaftKv.Node;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Hosting.Nodes;

/// <summary>Runs one of the application's jobs in each term in which its node leads.</summary>
internal sealed class NodeLeaderJobService(
    NodeMember member, Func<IServiceProvider, Term, CancellationToken, Task> job, IServiceProvider services, BackgroundWorkGate gate)
    : BackgroundService
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryDelayMax = TimeSpan.FromMinutes(1);

    // A failure after such a run is a new one. It is longer than the usual timeouts of the calls that a job makes.
    private static readonly TimeSpan HealthyRunMin = TimeSpan.FromMinutes(10);

    private TimeProvider Time => member.Options.TimeProvider;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (DocumentGenerationDetector.IsGenerating)
            return;
        bool isAllowed = gate.AllowsWork("A leader job of the node");
        using CancellationTokenSource stopping =
            CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, gate.StoppingToken, member.LeaderJobs.StoppingToken);
        try
        {
            if (await member.WhenOpen.WaitAsync(stopping.Token).ConfigureAwait(false) is not { } node)
                return;
            while (!stopping.IsCancellationRequested)
            {
                LeaderTerm leadership = await node.WaitForLeadershipAsync(stopping.Token).ConfigureAwait(false);
                using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(leadership.Lost, stopping.Token);
                if (isAllowed)
                    await RunWithRetriesAsync(node, leadership.Term, ended.Token, stopping.Token).ConfigureAwait(false);
                else
                    member.LeaderJobs.ReportSuspended(leadership.Term);
                await PauseAsync(Timeout.InfiniteTimeSpan, ended.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The application is stopping.
        }
        catch (RaftKvException) when (member.Fault is not null)
        {
            // The node has stopped, which MemberLifetimeService reports.
        }
    }

    private async Task RunWithRetriesAsync(RaftNode node, Term term, CancellationToken ended, CancellationToken stopping)
    {
        CancellationToken jobToken = CreateJobToken(ended);
        for (TimeSpan delay = TimeSpan.Zero; !ended.IsCancellationRequested;)
        {
            long startedAt = Time.GetTimestamp();
            try
            {
                await member.LeaderJobs.RunAsync(() => RunInScopeAsync(term, jobToken)).ConfigureAwait(false);
                return;
            }
            catch (OperationCanceledException) when (ended.IsCancellationRequested)
            {
                // The leadership has ended.
            }
            // The status is checked too, because a request can fail before the token is canceled.
            catch (Exception failure) when (ended.IsCancellationRequested || node.Status.TermIfLeader != term
                || AttemptOutcome.CausesOf(failure).Any(TransientFailureClassifier.IsTransient))
            {
                HostingLog.LeaderJobInterrupted(gate.Logger, term, failure);
                await PauseAsync(RetryDelay, stopping).ConfigureAwait(false);
            }
            // The member keeps leading, so no other replica would run the job.
            catch (Exception failure) when (!gate.FailureStopsHost)
            {
                delay = Time.GetElapsedTime(startedAt) >= HealthyRunMin
                    ? RetryDelay
                    : TimeSpan.FromTicks(Math.Clamp(2 * delay.Ticks, RetryDelay.Ticks, RetryDelayMax.Ticks));
                HostingLog.LeaderJobFailed(gate.Logger, term, delay.TotalSeconds, failure);
                await PauseAsync(delay, ended).ConfigureAwait(false);
            }
            if (node.Status.TermIfLeader != term)
                return;
        }
    }

    private async Task RunInScopeAsync(Term term, CancellationToken token)
    {
        AsyncServiceScope scope = services.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
            await job(scope.ServiceProvider, term, token).ConfigureAwait(false);
    }

    // Canceling a token runs the job's code. On a callback thread, that code can neither delay nor fail the shutdown and the other jobs.
    [SuppressMessage("Reliability", "CA2000", Justification = "The source has no timer, and the job may use its token at any time.")]
    private CancellationToken CreateJobToken(CancellationToken ended)
    {
        CancellationTokenSource source = new();
        ended.Register(() => Scheduler.FromTimeProvider(Time)
            .RunApplicationCode(ApplicationCodeKind.Continuation, () => UnhandledErrorReporter.RunEach(source.Cancel)));
        return source.Token;
    }

    private async Task PauseAsync(TimeSpan duration, CancellationToken token) =>
        await Task.Delay(duration, Time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
