using RaftKv.Coordination;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Candidates on several members campaign, proclaim a value and resign.</summary>
/// <remarks>At most one may lead, tokens must increase, and a read must never show a leader older than one that has proclaimed before it.</remarks>
internal sealed class ElectionWorkload(SimulatedApplication app) : FeatureWorkload
{
    private const string Name = "~election";

    private static readonly HoldOptions Options = new() { TimeToLive = TimeSpan.FromSeconds(2) };

    private readonly List<(Replica Replica, Leadership Leadership)> _leaders = [];
    private (long Token, long Revision) _lastWrite;
    private long _proclaimedToken;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(1 + plan.Random.Next(2), "campaign");
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random) => words is ["campaign"]
        ? Task.WhenAll(Enumerable.Range(0, 3).Select(_ => LeadOnceAsync(app.Pick(replica, random), random)))
        : throw UnknownAction(words);

    private Task<bool> LeadOnceAsync(Replica replica, SplittableRandom random) => app.TryAsync(replica, async () =>
    {
        await using IAsyncEnumerator<Leadership> terms =
            replica.DecoratedStore.Elections.LeadAsync(Name, default, Options, replica.Aborting).GetAsyncEnumerator();
        if (!await terms.MoveNextAsync())
            return;
        Leadership leadership = terms.Current;
        app.MarkExercised(ExercisedFeature.Elections);
        _leaders.Add((replica, leadership));
        _leaders.RemoveAll(static leader => !leader.Replica.IsAlive || !leader.Leadership.IsHeld);
        app.Require(_leaders.Count <= 1 || !app.Monitor.ClockRatesAgree, "An election has two leaders.");
        await leadership.ProclaimAsync(KeyRange.ToUtf8($"{leadership.FencingToken}"));
        long newestToken = _proclaimedToken = Math.Max(_proclaimedToken, leadership.FencingToken);
        long revision = (await leadership.TransactAsync(Transaction.Always(Operation.Put("~elected", "")))).Revision;
        app.Require(
            leadership.FencingToken > _lastWrite.Token == revision > _lastWrite.Revision,
            $"The leaders with tokens {_lastWrite.Token} and {leadership.FencingToken} wrote in the wrong order.");
        _lastWrite = (leadership.FencingToken, revision);
        Replica reader = app.Pick(replica, random);
        await app.TryAsync(
            reader,
            async () => app.Require(
                await reader.Store.Elections.GetLeaderAsync(Name) is not { } found || found.FencingToken >= newestToken,
                $"Member {reader.Node.Id} reports a leader that is older than the one with token {newestToken}."));
        await replica.DelayAsync(random.Next(700));
    });
}
