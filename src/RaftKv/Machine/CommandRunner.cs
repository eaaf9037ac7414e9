using System.Buffers;
using System.Text;
using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>Runs the commands of one batch in order.</summary>
internal sealed class CommandRunner
{
    // A release names the keys that its steps wrote, so its size is a measure of the history that they have left. The factor is generous.
    private const long ReserveCreditPerPayloadByte = 8;

    private readonly MvccWriteTransaction _transaction;
    private readonly SessionTable _sessions;
    private readonly OperationRunner _operationRunner;
    private readonly StoredRecordTable _records;
    private readonly MetadataChangeJournal? _journal;

    // The rules that were last passed to the transaction.
    private TransientValues[] _appliedTransientValueRules = [];

    /// <param name="transaction">The batch.</param>
    /// <param name="sessions">The sessions at the start of the batch.</param>
    /// <param name="alarms">The active alarms at the start of the batch.</param>
    /// <param name="throwIfAborted">Called between the steps of long work. It throws to abandon the batch.</param>
    /// <param name="responseBytesMax">How many bytes of large responses the batch may build.</param>
    /// <param name="journal">Records changes for backups. Null if backups are off.</param>
    public CommandRunner(
        MvccWriteTransaction transaction,
        SessionTable sessions,
        IReadOnlyList<StoreAlarm> alarms,
        Action throwIfAborted,
        long responseBytesMax = long.MaxValue,
        MetadataChangeJournal? journal = null)
    {
        Alarms = new StoredAlarmTable(transaction, alarms);
        _transaction = transaction;
        _sessions = sessions;
        _journal = journal;
        Leases = new StoredLeaseTable(transaction, throwIfAborted) { ChangedLeases = journal?.ChangedLeases };
        _records = new StoredRecordTable(transaction);
        WriteBatchStoreView batchView = new(transaction, Leases, throwIfAborted) { Journal = journal };
        _operationRunner = new OperationRunner(batchView, batchView) { ResponseBytesLeft = responseBytesMax };
    }

    public StoredLeaseTable Leases { get; }

    public StoredAlarmTable Alarms { get; }

    /// <summary>The current rules for dropping old values. Null if they must be read from the store.</summary>
    public TransientValues[]? TransientValueRules { get; set; }

    /// <summary>Whether a command of the batch may have changed a record.</summary>
    public bool MayHaveChangedRecords { get; private set; }

    /// <inheritdoc cref="AppliedMetadata.SpaceReserveCreditBytes"/>
    public long SpaceReserveCreditBytes { get; private set; }

    /// <summary>The state of the erasure, if a command of the batch has changed it.</summary>
    public ErasureRecord? ChangedErasureRecord { get; private set; }

    /// <summary>The new <see cref="AppliedMetadata.UserErasureRequestRevision"/>, if a command of the batch has changed it.</summary>
    public long? UserErasureRequestRevision { get; private set; }

    /// <summary>Whether the batch has any step of an erasure.</summary>
    public bool HasErasureStep { get; private set; }

    /// <summary>Whether the batch has any piece of a backup.</summary>
    public bool HasRestorePiece { get; private set; }

    /// <summary>Runs a command. A command that is invalid in its entry's format changes nothing.</summary>
    /// <param name="entry">The command's log entry.</param>
    /// <param name="isAwaited">Whether a caller on this member waits for the response.</param>
    public StoreResult Run(in Command entry, bool isAwaited)
    {
        _transaction.BeginCommand();
        _journal?.BeginCommand(entry.Position.Index.Value);
        if (MachineFormat.DropsTransientValues(entry.Format)
            && (TransientValueRules ??= TransientValueRuleRecords.ReadAll(_transaction)) != _appliedTransientValueRules)
            _transaction.DropOldValues(_appliedTransientValueRules = TransientValueRules);
        if (TryApplyPlainPut(entry, out StoreResult putResult))
            return putResult;
        if (CommandCodec.TryDecode(entry.Payload, entry.Format, out StoreCommand? command, out WriteDeduplicationStamp stamp) != OperationStatus.Done)
            return _operationRunner.CreateRejectedResult(StoreCommandStatus.Malformed, 0);
        if (command is UpdateRecordsCommand or WriteBlobsCommand or LoadBackupCommand)
        {
            MayHaveChangedRecords = true;
            TransientValueRules = null;
        }
        HasRestorePiece |= command is LoadBackupCommand;
        if (command is WriteBlobsCommand or LoadBackupCommand)
            _journal?.MarkCommandUnrecorded();
        long revisionBefore = _transaction.Revision;
        Leases.CurrentLogIndexAndFormat = (entry.Position.Index.Value, entry.Format);
        int leaseChangeIndex = Leases.Changes.Count;
        StoreResult result = stamp.SessionId == 0
            ? Run(command!, entry, isAwaited, hasSession: false)
            : RunDeduplicated(command!, stamp, entry, isAwaited);
        if (command!.ReservedSpaceReason == ReservedSpaceAccessReason.FreesSpace && _transaction.Revision > revisionBefore)
            SpaceReserveCreditBytes += ReserveCreditPerPayloadByte * entry.Payload.Length;
        for (; _journal is not null && leaseChangeIndex < Leases.Changes.Count; leaseChangeIndex++)
            _journal.AddLeaseChange(Leases.Changes[leaseChangeIndex], _transaction.Revision);
        return result;
    }

    // A fast path for plain puts, which allocates no command or result. Returns false, without any change, if the general path is needed.
    private bool TryApplyPlainPut(in Command entry, out StoreResult result)
    {
        result = default;
        if (Alarms.ActiveAlarms.Count > 0 || !CommandCodec.TryDecodePlainPut(
                entry.Payload, entry.Format, out WriteDeduplicationStamp stamp, out ReadOnlyMemory<byte> key, out ReadOnlyMemory<byte> value)
            || key.Length > MvccStore.KeyBytesMax)
        {
            return false;
        }
        DeduplicationSession? session = stamp.SessionId == 0 ? null : _sessions.Find(stamp.SessionId);
        if (stamp.SessionId != 0 && (session is null || stamp.Sequence <= session[stamp.Slot].Sequence))
            return false;
        long revision = _transaction.Put(key.Span, value.Span);
        _journal?.AddPutIfValueEmpty(key.Span, value.Span, revision);
        result = _operationRunner.Put();
        if (session is not null)
            _sessions.SetSlot(session, stamp.Slot, SessionSlot.Of(stamp.Sequence, result), entry.Position.Index.Value, _transaction);
        return true;
    }

    private StoreResult RunDeduplicated(StoreCommand command, in WriteDeduplicationStamp stamp, in Command entry, bool isAwaited)
    {
        DeduplicationSession? session = _sessions.Find(stamp.SessionId);
        if (session is null && !stamp.CreatesSession)
            return _operationRunner.CreateRejectedResult(StoreCommandStatus.SessionEvicted, 0);
        session ??= _sessions.Create(stamp.SessionId, _transaction);
        SessionSlot lastWrite = session[stamp.Slot];
        if (stamp.Sequence < lastWrite.Sequence)
            return _operationRunner.CreateRejectedResult(StoreCommandStatus.AbandonedBySender, 0);
        if (stamp.Sequence == lastWrite.Sequence)
            return lastWrite.ToResult(_transaction.CompactedRevision);
        long revisionBefore = _transaction.Revision;
        StoreResult result = Run(command, entry, isAwaited, hasSession: true);
        bool storesWriteEffect = MachineFormat.StoresWriteEffects(entry.Format) && command is OperationCommand;
        SessionSlot slot = SessionSlot.Of(
            stamp.Sequence, result, storesWriteEffect ? _operationRunner.EffectSince(revisionBefore) : WriteEffect.Unknown);
        _sessions.SetSlot(session, stamp.Slot, slot, entry.Position.Index.Value, _transaction);
        return result;
    }

    private StoreResult Run(StoreCommand command, in Command entry, bool isAwaited, bool hasSession) => command switch
    {
        _ when StoredAlarmTable.FindBlockingAlarm(command, Alarms.ActiveAlarms) is { } alarmKind => _operationRunner.CreateRejectedResult(
            StoreCommandStatus.RejectedByAlarm, (long)alarmKind),
        CompactCommand compact => _transaction.Compact(compact.Revision) switch
        {
            RevisionStatus.Compacted => _operationRunner.CreateRejectedResult(StoreCommandStatus.Compacted, compact.Revision),
            RevisionStatus.Future => _operationRunner.CreateRejectedResult(StoreCommandStatus.FutureRevision, compact.Revision),
            _ => _operationRunner.CreateSuccessResult(null),
        },
        OperationCommand operationCommand
            when entry.Payload.Length <= MvccStore.KeyBytesMax
                || KeyLengthValidator.AreAllKeysWithinLimit(operationCommand.Operation, MvccStore.KeyBytesMax) =>
            _operationRunner.Run(operationCommand.Operation, entry.Format, isAwaited, hasSession),
        GrantLeaseCommand grant => Leases.TryGrant(grant.LeaseId, grant.TimeToLiveMillis, entry.Position.Index.Value)
            ? _operationRunner.CreateSuccessResult(null)
            : _operationRunner.CreateRejectedResult(StoreCommandStatus.LeaseTaken, grant.LeaseId),
        RevokeLeaseCommand revoke => Leases.TryRevoke(revoke.LeaseId)
            ? _operationRunner.CreateSuccessResult(null)
            : _operationRunner.CreateRejectedResult(StoreCommandStatus.LeaseNotFound, revoke.LeaseId),
        RecordLeaseTimesCommand recordLeaseTimes => Apply(recordLeaseTimes, entry),
        UpdateRecordsCommand change => Apply(change, entry.Position.Index.Value),
        ChangeAlarmCommand change => Apply(change),
        WriteBlobsCommand writeBlobs => Apply(writeBlobs),
        EraseCommand erase => Apply(erase),
        LoadBackupCommand loadBackup =>
            RestoreChunkApplier.Apply(
                _transaction, Leases, loadBackup, entry.Position.Index.Value) is not StoreCommandStatus.Applied and var rejectionStatus
            ? _operationRunner.CreateRejectedResult(rejectionStatus, 0)
            : _operationRunner.CreateSuccessResult(null),
        // An overlong key must not throw, because that would stop every member. The decoder never creates a PutCommand.
        OperationCommand or PutCommand => _operationRunner.CreateRejectedResult(StoreCommandStatus.Malformed, 0),
    };

    private StoreResult Apply(UpdateRecordsCommand change, long logIndex)
    {
        if (!_records.TryApplyChanges(change.Changes, logIndex))
            return _operationRunner.CreateRejectedResult(StoreCommandStatus.RecordChanged, 0);
        _journal?.AddRecordChanges(change.Changes, _transaction.Revision);
        return _operationRunner.CreateSuccessResult(null, numericResult: logIndex);
    }

    private StoreResult Apply(WriteBlobsCommand writeBlobs)
    {
        foreach (BlobChange blob in writeBlobs.Blobs)
        {
            if (blob.IsDeletion)
                _transaction.DeleteBlob(blob.Name.Span);
            else
                _transaction.PutBlob(blob.Name.Span, blob.Value.Span);
        }
        Alarms.Reload();
        return _operationRunner.CreateSuccessResult(null);
    }

    private StoreResult Apply(EraseCommand erase)
    {
        if (erase.Revision > _transaction.Revision)
            return _operationRunner.CreateRejectedResult(StoreCommandStatus.FutureRevision, erase.Revision);
        HasErasureStep = true;
        ErasureRecord lastErasure = ErasureRecord.Read(_transaction);
        if (erase.Step == ErasureStep.Request)
        {
            _transaction.SkipRevisions(1);
            UserErasureRequestRevision = erase.MemberId == 0 ? _transaction.Revision : UserErasureRequestRevision;
            (ChangedErasureRecord = lastErasure with { RequestedRevision = _transaction.Revision }).Write(_transaction);
        }
        else if (erase.Step == ErasureStep.Erase && erase.Revision > lastErasure.Revision)
        {
            // The history may be compacted further already, which is as good.
            _ = _transaction.Compact(erase.Revision);
            _sessions.DropKeyValueResponses();
            ErasureReport.DeleteAll(_transaction);
            (ChangedErasureRecord = lastErasure with
            {
                Revision = erase.Revision,
                UnerasedObjectNames = Encoding.UTF8.GetString(erase.DetailText.Span),
            })
                .Write(_transaction);
        }
        else if (erase.Step != ErasureStep.Erase && erase.Revision == lastErasure.Revision)
        {
            ErasureReport.Write(_transaction, erase);
        }
        return _operationRunner.CreateSuccessResult(null);
    }

    private StoreResult Apply(ChangeAlarmCommand change)
    {
        Alarms.ApplyChange(change);
        return _operationRunner.CreateSuccessResult(null);
    }

    private StoreResult Apply(RecordLeaseTimesCommand command, in Command entry)
    {
        if (command.Term != entry.Position.Term.Value)
            return _operationRunner.CreateRejectedResult(StoreCommandStatus.TermMismatch, command.Term);
        Leases.ApplyRemainingTimes(command, entry.Position.Index.Value, _journal);
        return _operationRunner.CreateSuccessResult(null);
    }
}
