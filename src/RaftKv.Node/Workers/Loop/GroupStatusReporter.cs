using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Decides when a group's status is published, and builds it. Only the loop calls it.</summary>
/// <param name="publisher">Publishes the status.</param>
/// <param name="countWaitingProposals">Counts the proposals that wait for admission.</param>
internal sealed class GroupStatusReporter(NodeStatusPublisher publisher, Func<int> countWaitingProposals)
{
    // An idle group republishes its status this often, to refresh the state of its peers. The interval deliberately differs from the usual election
    // timeout, because a leader resets its peers' activity flags at each timeout.
    private const int RefreshTicks = 7;

    private int _ticksSincePublished;
    private bool _mustPublish;

    // Whether any input other than a tick has arrived since the status was last published.
    private bool _hadInputSincePublished;

    /// <summary>Whether the last published status calls the member ready.</summary>
    public bool IsReady => publisher.Status.NotReadyReason is null;

    public void OnDriverReplaced() => _mustPublish = true;

    /// <summary>Called before the driver handles an input a number of times.</summary>
    public void OnInput(NodeDriver driver, NodeInput input, int count)
    {
        if (input is not TickInput)
        {
            _hadInputSincePublished = true;
            return;
        }
        RaftNodeStatus lastStatus = publisher.Status;
        _ticksSincePublished += count;
        _mustPublish |= (_ticksSincePublished >= RefreshTicks && MayHaveChanged(driver, lastStatus)) || HasProgressChanged(driver, lastStatus);
    }

    public void PublishIfChanged(NodeDriver driver, bool isQuiesced)
    {
        RaftNodeStatus lastStatus = publisher.Status;
        if (_mustPublish || publisher.IsStatusOutdated || (isQuiesced && !lastStatus.Raft.IsQuiesced) || driver.StopReason is not null
            || lastStatus.Raft.Role != driver.Role || lastStatus.Raft.Leader != driver.Leader || HasHealthChanged(driver, lastStatus))
        {
            Publish(driver);
        }
    }

    public void Publish(NodeDriver driver)
    {
        (_mustPublish, _hadInputSincePublished, _ticksSincePublished) = (false, false, 0);
        RaftStatus status = driver.Status;
        publisher.Publish(new RaftNodeStatus
        {
            NodeId = status.Self,
            Raft = status,
            Applied = driver.Applied,
            ActiveFormat = driver.ActiveFormat,
            PendingProposals = driver.PendingProposals + countWaitingProposals(),
            PendingReads = driver.PendingReads,
            IsRepairing = driver.IsRepairing,
            IsRebuilding = driver.IsRebuilding,
            IsPartiallyRestored = driver.IsPartiallyRestored,
            IsStateDisputed = driver.IsStateDisputed,
            NotReadyReason = driver.NotReadyReason,
            Health = driver.Health,
            ElectionStallReason = driver.ElectionStallReason,
            StopReason = driver.StopReason,
        });
    }

    /// <summary>Publishes the last status as stopped, for a driver that may be too broken to describe itself.</summary>
    public void PublishAsStopped(RaftKvException reason) => publisher.Publish(publisher.Status.AsStopped(reason));

    private static bool HasHealthChanged(NodeDriver driver, RaftNodeStatus lastStatus) =>
        lastStatus.IsRebuilding != driver.IsRebuilding || lastStatus.IsStateDisputed != driver.IsStateDisputed
        || lastStatus.IsPartiallyRestored != driver.IsPartiallyRestored
        || lastStatus.NotReadyReason != driver.NotReadyReason || lastStatus.Health != driver.Health;

    // On a leader, time alone changes which peers count as active, until the group quiesces.
    private bool MayHaveChanged(NodeDriver driver, RaftNodeStatus lastStatus) =>
        _hadInputSincePublished || (driver.Role == Role.Leader && !lastStatus.Raft.IsQuiesced);

    private bool HasProgressChanged(NodeDriver driver, RaftNodeStatus lastStatus) =>
        lastStatus.Raft.Term != driver.Term || lastStatus.Raft.Commit != driver.Commit || lastStatus.Applied != driver.Applied
        || lastStatus.PendingProposals != driver.PendingProposals + countWaitingProposals() || lastStatus.PendingReads != driver.PendingReads;
}
