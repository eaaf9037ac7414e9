using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver.StateTransfer;

/// <summary>
/// Coordinates log retention and snapshots. Releases entries that are no longer needed, installs incoming snapshots, and retains the log for outgoing
/// ones.
/// </summary>
internal sealed class SnapshotAndRetentionCoordinator(DriverContext context, RaftStatus initialStatus)
{
    private readonly LogRetentionPolicy _retention = new(context.Options, initialStatus, () => context.Core.Status.Peers);
    private readonly SnapshotInstaller _installer = new(context);
    private readonly AppliedIndexAnnouncer _appliedIndexAnnouncer = new(context.Transport, context.Options.Group);
    private Configuration _configuration = initialStatus.Configuration;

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
    public void SetConfiguration(Configuration configuration) => _retention.SetConfiguration(_configuration = configuration);

    public void Tick()
    {
        DriverState driverState = context.State;
        _appliedIndexAnnouncer.Tick(driverState.CurrentTick, _retention.DurablyAppliedIndex(driverState.AppliedIndex));
        TickWitnessEraser();
        // The log is the next start's evidence of a gap. A witness's base records its role instead.
        if (context.HasDataGap && !context.Core.ConfigurationAt(driverState.AppliedIndex).IsWitness(context.Options.Self))
            return;
        if (_retention.TryBeginRelease(driverState.AppliedIndex, driverState.CurrentTick) is not { } releaseThroughIndex)
            return;
        Invariant.Check(releaseThroughIndex <= _retention.DurablyAppliedIndex(driverState.AppliedIndex) && !IsInstalling);
        context.LogSink.Release(releaseThroughIndex);
    }

    /// <summary>Handles retention and snapshot inputs from the log, the state machine, the transport and the peers.</summary>
    public void Handle(NodeInput input)
    {
        switch (input)
        {
            case CheckpointedInput checkpointedInput:
                _retention.OnCheckpointed(checkpointedInput.Durable.Index);
                break;
            case PeerAppliedInput peerInput:
                _retention.OnPeerApplied(peerInput.Peer, peerInput.Applied);
                break;
            case ReleasedInput releasedInput:
                context.Core.Compacted(releasedInput.Base);
                _retention.OnReleased(releasedInput.Base.Index);
                break;
            case StateInput fetchEvent:
                _installer.HandleFetchEvent(fetchEvent);
                break;
            case InstallBegunInput:
                _installer.OnInstallRecordedInLog();
                break;
            case MachineInstalledInput installedInput:
                _retention.OnCheckpointed(installedInput.Durable.Index);
                _installer.OnMachineInstalled();
                break;
            case StateOpenedInput openedSnapshot:
                HandleSnapshotOpened(openedSnapshot);
                break;
            // Nothing to do: the state machine has failed, so its state was marked as untrusted for the next start. The fault arrives next.
            case StateDistrustedInput:
                break;
            case StateClosedInput closedSnapshot:
                _retention.OutgoingSnapshots.OnClosed(closedSnapshot.Position.Index, context.State.CurrentTick);
                break;
            default:
                throw new System.Diagnostics.UnreachableException();
        }
    }

    /// <inheritdoc cref="InstalledStateVerifier.DistrustIfMisplaced"/>
    public RaftKvException? DistrustIfMisplaced(MachineInstalledInput installed) => _installer.DistrustIfMisplaced(installed);

    /// <summary>Resumes the core and the driver from the installed snapshot.</summary>
    public void CompleteInstall()
    {
        LogPosition snapshotPosition = _installer.CompleteInstall();
        context.State.AppliedIndex = snapshotPosition.Index;
        _retention.OnSnapshotInstalled(snapshotPosition.Index);
    }

    /// <summary>Abandons any fetch in progress.</summary>
    public void AbandonSnapshotFetch() => _installer.AbandonFetch();

    // An applied configuration is committed. The latest one must agree, because the member may have been added again as a full member.
    private void TickWitnessEraser()
    {
        RaftCore core = context.Core;
        bool mayErase = context.DataGap is { WasWitness: true } gap && !_installer.IsFetching
            && gap.RecordsAsWitness(core.ConfigurationAt(context.State.AppliedIndex)) && gap.RecordsAsWitness(_configuration);
        context.Options.WitnessEraser?.Tick(mayErase, core);
    }

    private void HandleSnapshotOpened(StateOpenedInput openedSnapshot)
    {
        RaftStatus status = context.Core.Status;
        if (openedSnapshot.Position.Index < status.Base.Index)
        {
            openedSnapshot.Refuse();
            return;
        }
        _retention.OutgoingSnapshots.OnOpened(openedSnapshot, context.State.CurrentTick);
        openedSnapshot.Admit(context.Core.ConfigurationAt(openedSnapshot.Position.Index));
    }
}
