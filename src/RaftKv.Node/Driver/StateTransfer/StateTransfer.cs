using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// Coordinates log retention and snapshots. Releases entries that are no longer needed, installs incoming snapshots, and retains the log for outgoing
/// ones.
/// </summary>
internal sealed class StateTransfer(DriverContext context, RaftStatus start)
{
    private readonly LogRetention _retention = new(context.Options, start);
    private readonly SnapshotInstaller _installation = new(context);
    private readonly AppliedAnnouncement _announcement = new(context.Transport, context.Options.Group);

    /// <summary>Whether a snapshot is being installed, so that the core is paused.</summary>
    public bool IsInstalling => _installation.IsInstalling;

    /// <summary>The number of the last fetch.</summary>
    public long LastFetch => _installation.LastFetch;

    /// <summary>Handles the core's request for a snapshot.</summary>
    public void HandleOrder(SnapshotOrder order) => _installation.HandleOrder(order);

    /// <summary>Keeps the leader in contact while the core is paused. Other messages are dropped, and their senders repeat them.</summary>
    public void ReceiveWhileInstalling(Message message)
    {
        if (message is Heartbeat heartbeat && context.Core.RespondWhileInstalling(heartbeat) is { } response)
            context.Transport.Send(response);
    }

    /// <summary>Accounts for entries that are about to be applied.</summary>
    public void Applying(ReadOnlySpan<Entry> entries) => _retention.Applying(entries);

    /// <summary>Called when a new configuration takes effect.</summary>
    public void SetConfiguration(Configuration configuration) => _retention.SetConfiguration(configuration);

    public void Tick()
    {
        DriverState state = context.State;
        _announcement.Tick(state.Tick, _retention.Durable(state.Applied));
        if (_retention.NextRelease(state.Applied, state.Tick) is not { } through)
            return;
        Invariant.Check(through <= _retention.Durable(state.Applied) && !IsInstalling);
        context.Log.Release(through);
    }

    /// <summary>Handles retention and snapshot inputs from the log, the state machine, the transport and the peers.</summary>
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
                _installation.OnInstallRecorded();
                break;
            case MachineInstalledInput installed:
                _retention.Checkpointed(installed.Durable.Index);
                _installation.OnMachineInstalled();
                break;
            case StateOpenedInput opened:
                HandleOpened(opened);
                break;
            // Nothing to do: the state machine has failed, so its state was marked as untrusted for the next start. The fault arrives next.
            case StateDistrustedInput:
                break;
            case StateClosedInput closed:
                _retention.Transfers.Closed(closed.Position.Index, context.State.Tick);
                break;
            default:
                throw new System.Diagnostics.UnreachableException();
        }
    }

    /// <summary>Resumes the core and the driver from the installed snapshot.</summary>
    public void End()
    {
        LogPosition installed = _installation.End();
        context.State.Applied = installed.Index;
        _retention.Installed(installed.Index);
    }

    /// <summary>Abandons any fetch in progress.</summary>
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
