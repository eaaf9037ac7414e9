using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.Running;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting.Nodes;

/// <summary>Runs one of the application's jobs in each term in which its node leads.</summary>
internal sealed class NodeLeaderJobService(
    NodeMember member, Func<IServiceProvider, Term, CancellationToken, Task> job, IServiceProvider services, BackgroundWorkGate gate)
    : BackgroundService
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (!gate.AllowsWork("A leader job of the node"))
            return;
        using CancellationTokenSource stopping = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, gate.StoppingToken);
        try
        {
            if (await member.WhenOpen.WaitAsync(stopping.Token).ConfigureAwait(false) is not { } node)
                return;
            while (!stopping.IsCancellationRequested)
            {
                LeaderTerm leadership = await node.WaitForLeadershipAsync(stopping.Token).ConfigureAwait(false);
                await RunJobAsync(node, leadership, stopping.Token).ConfigureAwait(false);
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

    private async Task RunJobAsync(RaftNode node, LeaderTerm leadership, CancellationToken stoppingToken)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(leadership.Lost, stoppingToken);
        try
        {
            AsyncServiceScope scope = services.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
                await job(scope.ServiceProvider, leadership.Term, ended.Token).ConfigureAwait(false);
            await Task.Delay(Timeout.InfiniteTimeSpan, member.Options.TimeProvider, ended.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (ended.IsCancellationRequested)
        {
            // The leadership has ended.
        }
        // The status is checked too, because a request can fail before the token is canceled.
        catch (Exception failure) when (ended.IsCancellationRequested || node.Status.TermIfLeader != leadership.Term
            || AttemptOutcome.CausesOf(failure).Any(TransientFailureClassifier.IsTransient))
        {
            HostingLog.LeaderJobInterrupted(gate.Logger, leadership.Term, failure);
            await Task.Delay(RetryDelay, member.Options.TimeProvider, stoppingToken).ConfigureAwait(false);
        }
    }
}
