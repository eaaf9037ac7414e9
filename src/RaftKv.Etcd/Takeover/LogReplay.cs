using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Services;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Log;
using RaftKv.Images;
using RaftKv.Leases;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Etcd.Takeover;

/// <summary>
/// Does what etcd would have done with the entries of its log that its database does not include: they are judged where they stand, and what was
/// refused there is refused again.
/// </summary>
internal sealed class LogReplay(EtcdDirectory source, StoreLoad load, TimeSpan leaseTimeMin)
{
    private readonly RequestJudge _judge = new(load);

    /// <summary>Applies the next entry.</summary>
    /// <exception cref="EtcdFileException">It is about keys of the old v2 store and undecided, or cannot be read.</exception>
    public void Apply(EtcdLogEntry entry)
    {
        LogPosition at = EtcdTakeover.Position(entry.Term, entry.Index);
        EtcdRequestKind kind = entry.IsConfiguration ? EtcdRequestKind.Membership : EtcdRequest.KindOf(entry.Data.Span);
        // Up to there the directory was looked through for such keys when it was opened.
        if (kind == EtcdRequestKind.OldStore && entry.Index > source.Known)
        {
            throw new EtcdFileException(
                source.Database.Path, $"lacks the changes of log entry {entry.Index} to etcd's old v2 store, and it is unknown whether that entry is "
                    + "committed; start etcd again, wait until it has applied the entry, and stop it.");
        }
        if (kind == EtcdRequestKind.Membership && entry.Index > source.Known && source.Members.Apply(entry))
            load.SetRecord(at, MemberRegistry.RecordName, EtcdTakeover.Describe(source).ToByteArray());
        else if (kind != EtcdRequestKind.Request)
            load.Pass(at);
        else if (!TryRun(at, Parse(entry)))
            load.Pass(at);
    }

    // False when nothing came of it, so that the entry has yet to be noted.
    private bool TryRun(LogPosition at, InternalRaftRequest request)
    {
        if (_judge.Refuses(request))
            return false;
        try
        {
            return request switch
            {
                { Put: { } put } => Ran(load.Run(at, Operation.Put(put.Key.Memory, put.Value.Memory, TransactionReader.Options(Mute(put))))),
                { DeleteRange: { } delete } => Ran(load.Run(at, Operation.Delete(Conversions.Range(delete.Key, delete.RangeEnd)))),
                { Txn: { } transaction } => Ran(load.Run(at, Operation.Nested(TransactionReader.Read(Mute(transaction))))),
                { Compaction: { } compaction } => Ran(load.Compact(at, compaction.Revision)),
                { LeaseRevoke: { } revoke } => Ran(load.EndLease(at, revoke.ID)),
                { LeaseGrant: { } grant } => TryGrant(at, grant),
                { LeaseCheckpoint: { } checkpoint } => TryNote(at, checkpoint),
                { Alarm: { Action: not AlarmRequest.Types.AlarmAction.Get } alarm } => TryAlarm(at, alarm),
                _ => UserReplay.TryRun(load, at, request),
            };
        }
        catch (RpcException)
        {
            return false;       // what etcd answered, too
        }
    }

    // The entry is noted whether or not it changed anything.
    private static bool Ran(bool _) => true;

    private bool TryGrant(LogPosition at, LeaseGrantRequest grant)
    {
        if (load.HasLease(grant.ID) || grant.TTL > ILeases.TimeToLiveMax.TotalSeconds)
            return false;
        TimeSpan asked = TimeSpan.FromSeconds(Math.Max(0, grant.TTL));
        TimeSpan time = asked < leaseTimeMin ? leaseTimeMin : asked;
        load.SetLeases(at, new ImageLease(grant.ID, time, time));
        return true;
    }

    private bool TryNote(LogPosition at, LeaseCheckpointRequest request)
    {
        ImageLease[] noted =
        [
            .. request.Checkpoints.Where(checkpoint => load.HasLease(checkpoint.ID))
                .Select(checkpoint => new ImageLease(checkpoint.ID, load.TimeToLive(checkpoint.ID), TimeSpan.FromSeconds(checkpoint.RemainingTTL))),
        ];
        load.SetLeases(at, noted);
        return true;
    }

    private bool TryAlarm(LogPosition at, AlarmRequest request)
    {
        if (request.Alarm == AlarmType.None)
            return false;
        load.SetAlarm(at, DatabaseReader.Alarm(request.MemberID, request.Alarm), request.Action == AlarmRequest.Types.AlarmAction.Activate);
        return true;
    }

    private InternalRaftRequest Parse(EtcdLogEntry entry)
    {
        try
        {
            return InternalRaftRequest.Parser.ParseFrom(entry.Data.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw EtcdFileException.Damaged(source.Database.Path, 0, $"entry {entry.Index} of the log beside it cannot be read", e);
        }
    }

    // Nobody waits for the answers any more, so nothing is read for them. A range can still make its transaction fail, by its revision.
    private static PutRequest Mute(PutRequest put)
    {
        put.PrevKv = false;
        return put;
    }

    private static TxnRequest Mute(TxnRequest transaction)
    {
        foreach (RequestOp operation in transaction.Success.Concat(transaction.Failure))
        {
            if (operation.RequestPut is { } put)
                Mute(put);
            else if (operation.RequestTxn is { } nested)
                Mute(nested);
            else if (operation.RequestDeleteRange is { } delete)
                delete.PrevKv = false;
            else if (operation.RequestRange is { } range)
                range.CountOnly = true;
        }
        return transaction;
    }
}
