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
    private const string Subject = "A leader job of the node";

    private TimeProvider Time => member.Options.TimeProvider;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (DocumentGenerationDetector.IsGenerating)
            return;
        bool isAllowed = gate.AllowsWork(Subject);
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
                await Task.Delay(Timeout.InfiniteTimeSpan, Time, ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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

    private Task RunWithRetriesAsync(RaftNode node, Term term, CancellationToken ended, CancellationToken stopping)
    {
        CancellationToken jobToken = CreateJobToken(ended);
        LeaderJobLoop loop =
            new(node, term, () => member.LeaderJobs.RunAsync(() => RunInScopeAsync(term, jobToken)), gate.Logger, Time, ended, stopping);
        return member.LeaderJobs.Registry.RunAsync(Subject, loop);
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
}
