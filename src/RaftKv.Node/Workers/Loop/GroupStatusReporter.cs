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

    // Whether an input since the last publication may have changed more than the progress.
    private bool _hadInputSincePublished;

    // Copies, which save loading the published status at every tick.
    private Progress _publishedProgress;
    private bool _isPublishedAsQuiesced;

    /// <summary>Whether the last published status calls the member ready.</summary>
    public bool IsReady => publisher.Status.NotReadyReason is null;

    public void OnDriverReplaced() => _mustPublish = true;

    /// <summary>Called before the driver handles an input.</summary>
    public void OnInput(NodeDriver driver, NodeInput input)
    {
        if (input is not TickInput)
        {
            _hadInputSincePublished |= input is not MessagesInput || !driver.IsSteady;
            return;
        }
        _ticksSincePublished++;
        _mustPublish |= (_ticksSincePublished >= RefreshTicks && MayHaveChanged(driver)) || ReadProgress(driver) != _publishedProgress;
    }

    public void PublishIfChanged(NodeDriver driver, bool isQuiesced, bool hasStayedSteady)
    {
        if (_mustPublish || (isQuiesced && !_isPublishedAsQuiesced) || (!hasStayedSteady && HasStateChanged(driver, publisher.Status)))
            Publish(driver);
    }

    public void Publish(NodeDriver driver)
    {
        (_mustPublish, _hadInputSincePublished, _ticksSincePublished) = (false, false, 0);
        RaftStatus status = driver.Status;
        (_publishedProgress, _isPublishedAsQuiesced) = (ReadProgress(driver), status.IsQuiesced);
        publisher.Publish(new RaftNodeStatus
        {
            NodeId = status.Self,
            Raft = status,
            Applied = driver.Applied,
            ActiveFormat = driver.ActiveFormat,
            PendingProposals = _publishedProgress.PendingProposals,
            PendingReads = driver.PendingReads,
            IsRepairing = driver.IsRepairing,
            IsRebuilding = driver.IsRebuilding,
            IsPartiallyRestored = driver.IsPartiallyRestored,
            IsLeaderLinkCongested = _publishedProgress.IsLeaderLinkCongested,
            IsStateDisputed = driver.IsStateDisputed,
            NotReadyReason = driver.NotReadyReason,
            Health = driver.Health,
            ElectionStallReason = driver.ElectionStallReason,
            StopReason = driver.StopReason,
        });
    }

    /// <summary>Publishes the last status as stopped, for a driver that may be too broken to describe itself.</summary>
    public void PublishAsStopped(RaftKvException reason) => publisher.Publish(publisher.Status.AsStopped(reason));

    private bool HasStateChanged(NodeDriver driver, RaftNodeStatus lastStatus) =>
        publisher.IsStatusOutdated || driver.StopReason is not null || lastStatus.Raft.Role != driver.Role || lastStatus.Raft.Leader != driver.Leader
        || lastStatus.IsRebuilding != driver.IsRebuilding || lastStatus.IsStateDisputed != driver.IsStateDisputed
        || lastStatus.IsPartiallyRestored != driver.IsPartiallyRestored
        || lastStatus.NotReadyReason != driver.NotReadyReason || lastStatus.Health != driver.Health;

    // On a leader, time alone changes which peers count as active, until the group quiesces.
    private bool MayHaveChanged(NodeDriver driver) => _hadInputSincePublished || (driver.Role == Role.Leader && !_isPublishedAsQuiesced);

    // Proposals wait for admission only behind others that are pending.
    private Progress ReadProgress(NodeDriver driver) => new(
        driver.Term, driver.LogEnd, driver.Commit, driver.Applied,
        driver.PendingProposals == 0 ? 0 : driver.PendingProposals + countWaitingProposals(), driver.PendingReads,
        driver.IsLeaderLinkCongested);

    private readonly record struct Progress(
        Term Term, (LogIndex Last, LogIndex Durable) LogEnd, LogIndex Commit, LogIndex Applied, int PendingProposals, int PendingReads,
        bool IsLeaderLinkCongested);
}
