using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>The follower's side of a snapshot transfer (Raft 7). Repeated offers result in only one order to fetch the snapshot.</summary>
internal sealed class SnapshotReceiver(Protocol protocol)
{
    private NodeId _senderId;
    private LogPosition _snapshotPositionMin;
    private long _receivedBytes;

    public bool IsInProgress => _senderId != NodeId.None;

    public void Receive(SnapshotOffer offer)
    {
        if (offer.AtLeast.Index <= protocol.CommitIndex)
        {
            // This member already has those entries. The acknowledgement tells the leader where to resume appending.
            Acknowledge(offer.From, protocol.CommitIndex);
            return;
        }
        bool isSameOffer = _senderId == offer.From && _snapshotPositionMin >= offer.AtLeast;
        if (!isSameOffer)
        {
            (_senderId, _snapshotPositionMin, _receivedBytes) = (offer.From, offer.AtLeast, 0);
            // Use only committed configurations. An uncommitted change can be rolled back, and this member would then lack the data. The offer's
            // configuration may mean an earlier member with the same ID, unless it records this disk.
            bool isWitness = protocol.Configurations.ConfigurationAt(protocol.CommitIndex).IsWitness(protocol.Self)
                || (offer.Configuration.IsWitness(protocol.Self) && IsThisDisk(offer.Configuration.IncarnationOf(protocol.Self)));
            protocol.Outbox.Add(new SnapshotOrder(offer.From, offer.AtLeast, isWitness) { Configuration = offer.Configuration });
        }
        SendReport(failed: false);
    }

    public void OnProgress(long receivedBytes)
    {
        if (!IsInProgress)
            return;
        _receivedBytes = receivedBytes;
        SendReport(failed: false);
    }

    public void OnFailed()
    {
        if (!IsInProgress)
            return;
        SendReport(failed: true);
        Reset();
    }

    /// <summary>Acknowledges a durable, installed snapshot, so that the leader resumes appending after it.</summary>
    public void OnInstalled(LogPosition position)
    {
        if (protocol.Leader != NodeId.None && protocol.Leader != protocol.Self)
            Acknowledge(protocol.Leader, position.Index);
        Reset();
    }

    public void Reset() => (_senderId, _snapshotPositionMin, _receivedBytes) = (NodeId.None, default, 0);

    private bool IsThisDisk(long incarnation) => incarnation != 0 && incarnation == protocol.Options.Incarnation;

    private void Acknowledge(NodeId leader, LogIndex matchIndex) =>
        protocol.Outbox.SendAfterPersist(protocol.MessagePool.RentAppendResponse(protocol.HeaderTo(leader), matchIndex));

    private void SendReport(bool failed) => protocol.Send(new SnapshotReport
    {
        Header = protocol.HeaderTo(_senderId),
        Failed = failed,
        ReceivedBytes = _receivedBytes,
    });
}
