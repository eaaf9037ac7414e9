using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>
/// Coordinates log retention and snapshots. Releases entries that are no longer needed, installs incoming snapshots, and retains the log for outgoing
/// ones.
/// </summary>
internal sealed class SnapshotAndRetentionCoordinator(DriverContext context, RaftStatus initialStatus)
{
    private readonly LogRetentionPolicy _retention = new(context.Options, initialStatus, () => context.Core.Status.Peers);
    private readonly SnapshotInstaller _installer = new(context);
    private readonly AppliedIndexAnnouncer _announcer = new(context.Transport, context.Options.Group);

    /// <summary>Whether a snapshot is being installed, so that the core is paused.</summary>
    public bool IsInstalling => _installer.IsInstalling;

    /// <summary>The number of the last fetch.</summary>
    public long LastFetchId => _installer.LastFetchId;

    /// <summary>Handles the core's request for a snapshot.</summary>
    public void HandleFetchRequest(SnapshotOrder request) => _installer.HandleFetchRequest(request);

    /// <summary>Keeps the leader in contact while the core is paused. Other messages are dropped, and their senders repeat them.</summary>
    public void ReceiveWhileInstalling(Message message)
    {
        if (message is Heartbeat heartbeat && context.Core.RespondWhileInstalling(heartbeat) is { } response)
            context.Transport.Send(response);
    }

    /// <summary>Accounts for entries that are about to be applied.</summary>
    public void OnApplying(ReadOnlySpan<Entry> entries) => _retention.OnApplying(entries);

    /// <summary>Called when a new configuration takes effect.</summary>
    public void SetConfiguration(Configuration configuration) => _retention.SetConfiguration(configuration);

    public void Tick()
    {
        DriverState state = context.State;
        _announcer.Tick(state.Tick, _retention.DurablyAppliedIndex(state.Applied));
        if (_retention.TryBeginRelease(state.Applied, state.Tick) is not { } through)
            return;
        Invariant.Check(through <= _retention.DurablyAppliedIndex(state.Applied) && !IsInstalling);
        context.Log.Release(through);
    }

    /// <summary>Handles retention and snapshot inputs from the log, the state machine, the transport and the peers.</summary>
    public void Handle(NodeInput input)
    {
        switch (input)
        {
            case CheckpointedInput checkpointed:
                _retention.OnCheckpointed(checkpointed.Durable.Index);
                break;
            case PeerAppliedInput peer:
                _retention.OnPeerApplied(peer.Peer, peer.Applied);
                break;
            case ReleasedInput released:
                context.Core.Compacted(released.Base);
                _retention.OnReleased(released.Base.Index);
                break;
            case StateInput state:
                _installer.Handle(state);
                break;
            case InstallBegunInput:
                _installer.OnInstallRecorded();
                break;
            case MachineInstalledInput installed:
                _retention.OnCheckpointed(installed.Durable.Index);
                _installer.OnMachineInstalled();
                break;
            case StateOpenedInput opened:
                HandleSnapshotOpened(opened);
                break;
            // Nothing to do: the state machine has failed, so its state was marked as untrusted for the next start. The fault arrives next.
            case StateDistrustedInput:
                break;
            case StateClosedInput closed:
                _retention.OutgoingSnapshots.OnClosed(closed.Position.Index, context.State.Tick);
                break;
            default:
                throw new System.Diagnostics.UnreachableException();
        }
    }

    /// <summary>Resumes the core and the driver from the installed snapshot.</summary>
    public void CompleteInstall()
    {
        LogPosition installed = _installer.CompleteInstall();
        context.State.Applied = installed.Index;
        _retention.OnSnapshotInstalled(installed.Index);
    }

    /// <summary>Abandons any fetch in progress.</summary>
    public void Stop() => _installer.Stop();

    private void HandleSnapshotOpened(StateOpenedInput opened)
    {
        RaftStatus status = context.Core.Status;
        if (opened.Position.Index < status.Base.Index)
        {
            opened.Refuse();
            return;
        }
        _retention.OutgoingSnapshots.OnOpened(opened, context.State.Tick);
        opened.Admit(context.Core.ConfigurationAt(opened.Position.Index));
    }
}
