using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Grpc.Core;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Memory;
using RaftKv.Etcd.Snapshots;
using RaftKv.Etcd.Wire;
using RaftKv.Node;
using RaftKv.Operations;

namespace RaftKv.Etcd.Services;

/// <summary>The Maintenance service: status, alarms, hashes, snapshots and leadership transfer.</summary>
internal sealed class MaintenanceService(
    KeyValueStore store, EtcdMemberRegistry members, EtcdAlarmAdapter alarms, ResponseHeaderFactory headers, IOptions<EtcdApiOptions> options,
    ResponseMemoryLimiter memoryLimiter, MemberStartupService startup)
    : Maintenance.MaintenanceBase
{
    // Larger pieces would cost the receiver more in garbage collection.
    private const int SnapshotChunkBytes = 64 * 1024;

    public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context)
    {
        KeyValueStoreStatus status = store.Status;
        StatusResponse response = new()
        {
            Header = headers.ForCurrentRevision(),
            Version = options.Value.Version,
            StorageVersion = options.Value.StorageVersion,
            DbSizeQuota = options.Value.QuotaBytes,
            DowngradeInfo = new DowngradeInfo(),
            DbSize = status.StoreBytes,
            DbSizeInUse = status.StoreBytesUsed,
            Leader = status.Leader is { } leader ? members.EtcdIdOf(leader) : 0,
            RaftIndex = (ulong)status.Committed.Value,
            RaftAppliedIndex = (ulong)status.Applied.Value,
            RaftTerm = (ulong)status.Term.Value,
            IsLearner = members.NeedsManualPromotion,
        };
        if (status.Leader is null)
            response.Errors.Add(EtcdErrorStatus.NoLeader.Detail);
        // Matches protobuf's text format, including the trailing space.
        response.Errors.AddRange(
            alarms.ActiveAlarms.Select(alarm => $"memberID:{alarm.MemberID} alarm:{alarm.Alarm.ToString().ToUpperInvariant()} "));
        return Task.FromResult(response);
    }

    public override async Task<AlarmResponse> Alarm(AlarmRequest request, ServerCallContext context)
    {
        if (!Enum.IsDefined(request.Action))
            throw EtcdErrorStatus.UnknownAlarmAction.ToException();
        AlarmResponse response = new();
        bool isValidAlarm = request.Alarm != AlarmType.None && Enum.IsDefined(request.Alarm);
        switch (request.Action)
        {
            case AlarmRequest.Types.AlarmAction.Get:
                response.Alarms.AddRange((await alarms.ListAsync(context.CancellationToken).ConfigureAwait(false))
                    .Where(alarm => request.Alarm is AlarmType.None || alarm.Alarm == request.Alarm));
                break;
            case AlarmRequest.Types.AlarmAction.Activate when isValidAlarm:
                response.Alarms.Add(await alarms.RaiseAsync(request.MemberID, request.Alarm, context.CancellationToken).ConfigureAwait(false));
                break;
            case AlarmRequest.Types.AlarmAction.Deactivate when isValidAlarm
                && await alarms.DisarmAsync(request.MemberID, request.Alarm, context.CancellationToken).ConfigureAwait(false) is { } disarmedAlarm:
                response.Alarms.Add(disarmedAlarm);
                break;
        }
        response.Header = headers.ForCurrentRevision();
        return response;
    }

    public async Task<FactsResponse> CollectDiagnosticFacts(FactsRequest request, ServerCallContext context)
    {
        Diagnostics.StoreDiagnostics diagnostics = store.Diagnostics;
        string? json = startup.MustCallsWaitForStartup
            ? await diagnostics.CollectWithoutLeaderAsync(context.CancellationToken).ConfigureAwait(false)
            : await diagnostics.CollectAsync(request.WithHashes, context.CancellationToken).ConfigureAwait(false);
        return json is not null ? new FactsResponse { Json = json } : throw new RpcException(new Status(
            StatusCode.Unavailable, "raftkv: the cluster has a leader, but this member has not caught up with it; examine another member"));
    }

    public Task<ErasureResponse> Erase(EraseRequest request, ServerCallContext context) => ToResponseAsync(request.Force
        ? store.ForceErasureAsync(TimeSpan.Zero, context.CancellationToken)
        : store.EraseAsync(TimeSpan.Zero, context.CancellationToken));

    public Task<ErasureResponse> GetErasureStatus(ErasureStatusRequest request, ServerCallContext context) =>
        ToResponseAsync(store.GetErasureStatusAsync(context.CancellationToken));

    public Task<ErasureResponse> DismissFormerMembers(DismissRequest request, ServerCallContext context) =>
        ToResponseAsync(store.DismissFormerMembersAsync(request.Members.Select(static id => new Raft.NodeId(id)), context.CancellationToken));

    /// <summary>Does nothing, because the store reclaims space in the background.</summary>
    public override Task<DefragmentResponse> Defragment(DefragmentRequest request, ServerCallContext context) =>
        Task.FromResult(new DefragmentResponse());

    /// <summary>Always fails, because no etcd member can join this cluster. To move to etcd, use <c>raftkv export</c>.</summary>
    public override Task<DowngradeResponse> Downgrade(DowngradeRequest request, ServerCallContext context) =>
        throw (request.Action == DowngradeRequest.Types.DowngradeAction.Cancel
            ? EtcdErrorStatus.NoDowngradeInFlight
            : EtcdErrorStatus.DowngradeTargetInvalid)
            .ToException();

    public override async Task<HashResponse> Hash(HashRequest request, ServerCallContext context)
    {
        ResponseHeader header = headers.ForCurrentRevision();
        return new HashResponse { Header = header, Hash = await HashAsync(header.Revision, context).ConfigureAwait(false) };
    }

    public override async Task<HashKVResponse> HashKV(HashKVRequest request, ServerCallContext context)
    {
        // Clients of etcd 3.4 and 3.5 assume that the header's revision is the one that was hashed.
        ResponseHeader header = headers.ForCurrentRevision();
        long revision = request.Revision == 0 ? header.Revision : request.Revision;
        uint hash = await HashAsync(revision, context).ConfigureAwait(false);
        long compactedRevision = store.Status.CompactedRevision;
        return new HashKVResponse
        {
            Header = header,
            Hash = hash,
            HashRevision = revision,
            CompactRevision = compactedRevision == 0 ? -1 : compactedRevision,
        };
    }

    /// <summary>Sends the store as an etcd database, followed by the digest that etcd's tools verify.</summary>
    public override async Task Snapshot(
        SnapshotRequest request, IServerStreamWriter<SnapshotResponse> responseStream, ServerCallContext context)
    {
        using MemoryReservation? reservation = await memoryLimiter.ReserveSortMemoryAsync(context).ConfigureAwait(false);
        EtcdSnapshotStreamer snapshot =
            await EtcdSnapshotStreamer.BeginAsync(
                store, options.Value.TemporaryFolder, (int?)reservation?.Bytes, context.CancellationToken).ConfigureAwait(false);
        await using ConfiguredAsyncDisposable disposal = snapshot.ConfigureAwait(false);
        using Stream snapshotStream = snapshot.DatabaseAndDigestStream;
        // A write copies the message into the connection's buffers, so one array can be reused.
        byte[] buffer = new byte[SnapshotChunkBytes];
        for (long remainingBytes = snapshot.DatabaseBytes; remainingBytes > 0;)
        {
            Memory<byte> chunk = buffer.AsMemory(0, (int)Math.Min(SnapshotChunkBytes, remainingBytes));
            await snapshotStream.ReadExactlyAsync(chunk, context.CancellationToken).ConfigureAwait(false);
            remainingBytes -= chunk.Length;
            SnapshotResponse chunkResponse = new()
            {
                RemainingBytes = (ulong)remainingBytes,
                Blob = EtcdMessageConverter.ToByteString(chunk),
                Version = options.Value.StorageVersion,
            };
            reservation?.BeginWaitingForClient(context.ResolveHttpContext().ResetAsStalled);
            await responseStream.WriteAsync(chunkResponse, context.CancellationToken).ConfigureAwait(false);
            reservation?.EndWaitingForClient();
        }
        byte[] digest = new byte[SHA256.HashSizeInBytes];
        await snapshotStream.ReadExactlyAsync(digest, context.CancellationToken).ConfigureAwait(false);
        SnapshotResponse digestResponse = new() { Blob = EtcdMessageConverter.ToByteString(digest), Version = options.Value.StorageVersion };
        await responseStream.WriteAsync(digestResponse, context.CancellationToken).ConfigureAwait(false);
    }

    public override async Task<MoveLeaderResponse> MoveLeader(MoveLeaderRequest request, ServerCallContext context)
    {
        KeyValueStoreStatus status = store.Status;
        if (status.Role != Raft.Role.Leader)
            throw EtcdErrorStatus.NotLeader.ToException();
        if (members.FindByEtcdId(request.TargetID) is not { Kind: MemberKind.Voter } target)
            throw EtcdErrorStatus.BadLeaderTransferee.ToException();
        if (target.NodeId == status.NodeId)
            return new MoveLeaderResponse();
        try
        {
            await store.TransferLeadershipAsync(target.NodeId, context.CancellationToken).ConfigureAwait(false);
            return new MoveLeaderResponse();
        }
        catch (RaftKvException timeoutError) when (timeoutError.Error == RaftKvError.Timeout)
        {
            throw EtcdErrorStatus.LeaderTransferTimedOut.ToException();
        }
    }

    private async Task<uint> HashAsync(long revision, ServerCallContext context)
    {
        using MemoryReservation? reservation = await memoryLimiter.ReserveSortMemoryAsync(context).ConfigureAwait(false);
        return await Task.Run(() => store.Hash(revision), context.CancellationToken).ConfigureAwait(false);
    }

    private static async Task<ErasureResponse> ToResponseAsync(Task<ErasureStatus> statusTask) =>
        new() { Json = ErasureStatusJsonWriter.Serialize(await statusTask.ConfigureAwait(false)) };
}
