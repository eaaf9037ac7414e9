using System.Text.Json;
using Microsoft.Extensions.Logging;
using RaftKv.Audit;
using RaftKv.Calls;
using RaftKv.Housekeeping;
using RaftKv.Node.Transport;
using RaftKv.Operations;

namespace RaftKv;

/// <summary>
/// Serves requests from <c>raftkv</c>. It blocks on the connection's own thread, so it works even while the thread pool is starved.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="beginSnapshotCopy">Opens a copy of the store for a backup.</param>
/// <param name="storeOptions">The store's options, for its loggers.</param>
internal sealed class OperatorRequestHandler(KeyValueStore store, Func<StoreSnapshotCopy> beginSnapshotCopy, KeyValueStoreOptions storeOptions)
{
    private const int PageBytes = 256 * 1024;

    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(30);

    private readonly ILogger _logger = StoreLogMessages.CreateLogger(storeOptions);
    private readonly AuditTrail _auditTrail = store.CreateAuditTrail(storeOptions.LoggerFactory);
    private readonly OperatorWatchSender _watchSender = new(store, PageBytes);

    public void Serve(IOperatorConnection connection, CancellationToken stoppingToken)
    {
        OperatorRequest request = JsonSerializer.Deserialize(connection.Receive(), OperatorJsonContext.Default.OperatorRequest)
            ?? throw new JsonException("The request is empty.");
        if (request.Operation != OperatorRequest.Status)
            StoreLogMessages.OperatorAsks(_logger, store.Status.NodeId, connection.Remote, request.Operation);
        OperatorResponse response;
        try
        {
            response = AuditTrail.IsStatusQuery(request.Operation) || request.Operation == OperatorRequest.Diagnose
                ? ExecuteRequest(request, connection, stoppingToken)
                : ExecuteAndAuditRequest(request, connection, stoppingToken);
        }
        catch (RaftKvException failure)
        {
            response = new OperatorResponse { Failure = new(failure.Message, failure.Error, failure.Outcome) };
        }
        catch (Exception requestError) when (requestError is InvalidRequestException or CompactedException or FutureRevisionException)
        {
            response = new OperatorResponse { Failure = new(requestError.Message, RaftKvError.Unspecified, WriteOutcome.NotApplied) };
        }
        catch (Storage.StorageException storageError)
        {
            response = new OperatorResponse { Failure = new(storageError.Message, RaftKvError.Storage, WriteOutcome.NotApplied) };
        }
        Send(connection, response);
    }

    private OperatorResponse ExecuteAndAuditRequest(OperatorRequest request, IOperatorConnection connection, CancellationToken stoppingToken)
    {
        string action = request.Operation == OperatorRequest.PutWithOptions ? OperatorRequest.Put : request.Operation ?? "";
        AuditEntry auditEntry = new("tool", action, connection.Remote)
        {
            User = (connection as OperatorConnection)?.CertificateSubject,
            OsAccount = request.Account,
        };
        auditEntry.Target.AddJson(JsonSerializer.SerializeToElement(request with { Order = null }, OperatorJsonContext.Default.OperatorRequest));
        // Zeros are omitted above, but this one is a condition: the key must not exist.
        if (request.IfRevision == 0)
            auditEntry.Target.AddLiteral("ifRevision", "0");
        if (request.Order is { } membershipChange)
        {
            auditEntry.Target.AddLiteral("change", membershipChange.Action.ToString());
            auditEntry.Target.AddJson(
                JsonSerializer.SerializeToElement(membershipChange with { Action = default }, OperatorJsonContext.Default.MembershipOrder));
        }
        // A watch has no natural end, and reveals values from its start.
        if (request.Operation == OperatorRequest.Watch)
        {
            _auditTrail.Record(auditEntry, AuditResult.Succeeded);
            return ExecuteRequest(request, connection, stoppingToken);
        }
        OperatorResponse response;
        try
        {
            response = ExecuteRequest(request, connection, stoppingToken);
        }
        catch (Exception failure)
        {
            _auditTrail.Record(auditEntry, failure);
            throw;
        }
        _auditTrail.Record(auditEntry, AuditResult.Succeeded);
        return response;
    }

    private Task<ErasureStatus> ServeErasureAsync(OperatorRequest request, CancellationToken stoppingToken) => request.Operation switch
    {
        OperatorRequest.Erase => request.Force
            ? store.ForceErasureAsync(TimeSpan.Zero, stoppingToken)
            : store.EraseAsync(TimeSpan.Zero, stoppingToken),
        OperatorRequest.DismissFormerMembers => store.DismissFormerMembersAsync(
            (request.Members ?? []).Select(static id => new Raft.NodeId(id)), stoppingToken),
        _ => store.GetErasureStatusAsync(stoppingToken),
    };

    private Task<string> ServeJobOrQueueAsync(OperatorRequest request, CancellationToken stoppingToken) =>
        store.Operations.JobAndQueueHandler?.Invoke(request, stoppingToken) ?? throw new RaftKvException(
            $"Member {store.Status.NodeId} cannot manage jobs and queues, because its store was not added with AddRaftKv.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.FormatNotSpoken,
        };

    private OperatorResponse ExecuteRequest(OperatorRequest request, IOperatorConnection connection, CancellationToken stoppingToken)
    {
        switch (request.Operation)
        {
            case OperatorRequest.Status:
                return new OperatorResponse { Status = store.Operations.GetStatus() };
            case OperatorRequest.ChangeMembers when request.Order is { } membershipChange:
                store.Operations.ChangeMembersAsync(membershipChange, stoppingToken).GetAwaiter().GetResult();
                return new OperatorResponse();
            case OperatorRequest.MoveLeader:
                store.Operations.MoveLeaderAsync(request.Member, stoppingToken).GetAwaiter().GetResult();
                return new OperatorResponse();
            case OperatorRequest.DisarmAlarms:
                return new OperatorResponse { Alarms = store.Operations.DisarmAsync(stoppingToken).GetAwaiter().GetResult() };
            case OperatorRequest.Diagnose:
                return ServeDiagnosis(request, connection, stoppingToken);
            case OperatorRequest.Put or OperatorRequest.PutWithOptions:
            case OperatorRequest.ImportCompare or OperatorRequest.ImportProbe or OperatorRequest.Import:
                return new OperatorKeyWriter(store).RunAsync(request, stoppingToken).GetAwaiter().GetResult();
            case OperatorRequest.Watch:
                _watchSender.Serve(request, page => Send(connection, page), store.TimeProvider, stoppingToken);
                return new OperatorResponse();
            case OperatorRequest.Delete:
                DeleteResult deleteResult = WaitForResult(store.DeleteAsync(request.ToRange(), null, stoppingToken));
                return new OperatorResponse { Revision = deleteResult.Revision, Count = deleteResult.Deleted };
            case OperatorRequest.Count:
                return new OperatorResponse { Count = WaitForResult(store.CountAsync(request.ToRange(), null, stoppingToken)) };
            case OperatorRequest.Compact:
                store.CompactAsync(request.Revision, stoppingToken).AsTaskInPlace().GetAwaiter().GetResult();
                return new OperatorResponse();
            case OperatorRequest.Erase or OperatorRequest.ErasureStatus or OperatorRequest.DismissFormerMembers:
                return new OperatorResponse
                {
                    Erasure = ErasureStatusJsonWriter.Serialize(ServeErasureAsync(request, stoppingToken).GetAwaiter().GetResult()),
                };
            case OperatorRequest.Read:
                return ServeRead(request, connection, stoppingToken);
            case OperatorRequest.Backup:
                return ServeBackup(request, connection, stoppingToken);
            case OperatorRequest.ObjectState or OperatorRequest.ObjectLog or OperatorRequest.SkipObjectCommand:
                return ServeObjectRequest(request, connection, stoppingToken);
            case not null when request.IsAboutWork:
                return new OperatorResponse { Work = ServeJobOrQueueAsync(request, stoppingToken).GetAwaiter().GetResult() };
            default:
                string message = $"Member {store.Status.NodeId} runs an older release, which does not know the operation {request.Operation}.";
                throw new RaftKvException(message, WriteOutcome.NotApplied) { Error = RaftKvError.FormatNotSpoken };
        }
    }

    // Hashes take as long as the stores are large. Empty pages show the tool that this member is alive.
    private OperatorResponse ServeDiagnosis(OperatorRequest request, IOperatorConnection connection, CancellationToken stoppingToken)
    {
        Task<string> collectTask = store.Diagnostics.CollectWithKeysAsync(request.WithHashes, stoppingToken);
        while (!InPlaceTask.WhenAny(collectTask, InPlaceTask.Delay(KeepAliveInterval, store.TimeProvider))
            .GetAwaiter().GetResult().Is(collectTask))
            Send(connection, new OperatorResponse { More = true });
        return new OperatorResponse { Facts = collectTask.GetAwaiter().GetResult() };
    }

    private OperatorResponse ServeRead(OperatorRequest request, IOperatorConnection connection, CancellationToken stoppingToken)
    {
        RangeOptions options =
            new() { Revision = request.Revision, Limit = request.Limit, KeysOnly = request.KeysOnly, Serializable = request.Serializable };
        using RangeReader reader = WaitForResult(store.OpenRangeAsync(request.ToRange(), options, stoppingToken));
        while (!reader.IsDone)
            Send(connection, new OperatorResponse { More = true, Pairs = [.. reader.Read(PageBytes).Select(KeyValueDto.Of)] });
        return new OperatorResponse { Revision = reader.Revision };
    }

    private OperatorResponse ServeBackup(OperatorRequest request, IOperatorConnection connection, CancellationToken stoppingToken)
    {
        if (!request.Serializable)
            WaitForResult(store.ReadBarrierAsync(stoppingToken));
        using StoreSnapshotCopy copy = beginSnapshotCopy();
        Send(connection, new OperatorResponse { More = true, Count = copy.FileBytes });
        byte[] message = new byte[1 + PageBytes];
        message[0] = OperatorResponse.ChunkMarker;
        foreach (ReadOnlyMemory<byte> chunk in copy.ReadPieces(PageBytes))
        {
            chunk.CopyTo(message.AsMemory(1));
            connection.Send(message.AsSpan(0, 1 + chunk.Length));
        }
        return new OperatorResponse { Revision = copy.Revision };
    }

    // The response is JSON text, sent in raw chunks like a backup.
    private OperatorResponse ServeObjectRequest(OperatorRequest request, IOperatorConnection connection, CancellationToken stoppingToken)
    {
        string objectName = request.Object ?? "";
        if (request.Operation == OperatorRequest.SkipObjectCommand)
        {
            store.ReplicatedObjects.SkipCommandAsync(objectName, request.Position ?? "", stoppingToken).GetAwaiter().GetResult();
            return new OperatorResponse();
        }
        Task<Stream> openTask = request.Operation == OperatorRequest.ObjectState
            ? store.ReplicatedObjects.ReadStateAsync(objectName, stoppingToken)
            : store.ReplicatedObjects.ReadLogAsync(objectName, stoppingToken);
        using Stream jsonStream = openTask.GetAwaiter().GetResult();
        byte[] message = new byte[1 + PageBytes];
        message[0] = OperatorResponse.ChunkMarker;
        while (jsonStream.ReadAtLeast(message.AsSpan(1), PageBytes, throwOnEndOfStream: false) is > 0 and var bytesRead)
            connection.Send(message.AsSpan(0, 1 + bytesRead));
        return new OperatorResponse();
    }

    private static T WaitForResult<T>(ValueTask<T> call) => call.AsTaskInPlace().GetAwaiter().GetResult();

    private static void Send(IOperatorConnection connection, OperatorResponse response) =>
        connection.Send(JsonSerializer.SerializeToUtf8Bytes(response, OperatorJsonContext.Default.OperatorResponse));
}
