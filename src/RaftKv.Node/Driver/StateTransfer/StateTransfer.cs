using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// What follows from where the log begins and how far the machine has come: entries that nobody needs again are given up, state takes the
/// place of both, and states that are sent to others hold the log back.
/// </summary>
internal sealed class StateTransfer(DriverContext context, RaftStatus start)
{
    private readonly LogRetention _retention = new(context.Options, start);
    private readonly Installation _installation = new(context);
    private readonly AppliedAnnouncement _announcement = new(context.Transport, context.Options.Group);

    /// <summary>Whether another member's state is being put in the place of machine and log: the core stands still.</summary>
    public bool IsUnderWay => _installation.IsUnderWay;

    /// <summary>The number of the last fetch.</summary>
    public long LastFetch => _installation.LastFetch;

    /// <summary>The core wants another member's state.</summary>
    public void Order(SnapshotOrder order) => _installation.Order(order);

    /// <summary>Keeps the leader in contact while the core stands still. Other messages are dropped, and their senders repeat them.</summary>
    public void ReceiveWhileInstalling(Message message)
    {
        if (message is Heartbeat heartbeat && context.Core.RespondWhileInstalling(heartbeat) is { } response)
            context.Transport.Send(response);
    }

    /// <summary>Entries that are applied from now on.</summary>
    public void Applying(ReadOnlySpan<Entry> entries) => _retention.Applying(entries);

    /// <summary>Another configuration is in effect.</summary>
    public void Follow(Configuration configuration) => _retention.Follow(configuration);

    public void Tick()
    {
        DriverState state = context.State;
        _announcement.Tick(state.Tick, _retention.Durable(state.Applied));
        if (_retention.Next(state.Applied, state.Tick) is { } through)
            context.Log.Release(through);
    }

    /// <summary>Takes what log, machine, transport and peers answer about it.</summary>
    public void Handle(NodeInput input)
    {
        switch (input)
        {
            case CheckpointedInput checkpointed:
                _retention.Checkpointed(checkpointed.Durable.Index);
                break;
            case PeerAppliedInput peer:
                _retention.PeerApplied(peer.Peer, peer.Applied);
                break;
            case ReleasedInput released:
                context.Core.Compacted(released.Base);
                _retention.Released(released.Base.Index);
                break;
            case StateInput state:
                _installation.Handle(state);
                break;
            case InstallBegunInput:
                _installation.Begun();
                break;
            case MachineInstalledInput installed:
                _retention.Checkpointed(installed.Durable.Index);
                _installation.MachineHasIt();
                break;
            case StateOpenedInput opened:
                HandleOpened(opened);
                break;
            // Noted for the next start: the machine has failed, and word of that follows.
            case StateDistrustedInput:
                break;
            case StateClosedInput closed:
                _retention.Transfers.Closed(closed.Position.Index, context.State.Tick);
                break;
            default:
                throw new System.Diagnostics.UnreachableException();
        }
    }

    /// <summary>Everything is in place: the core goes on from there, and so does this member.</summary>
    public void End()
    {
        LogPosition installed = _installation.End();
        context.State.Applied = installed.Index;
        _retention.Installed(installed.Index);
    }

    /// <summary>Gives up what is being fetched.</summary>
    public void Stop() => _installation.Stop();

    private void HandleOpened(StateOpenedInput opened)
    {
        RaftStatus status = context.Core.Status;
        if (opened.Position.Index < status.Base.Index)
        {
            opened.Refuse();
            return;
        }
        _retention.Transfers.Opened(opened, context.State.Tick);
        opened.Admit(context.Core.ConfigurationAt(opened.Position.Index));
    }
}
