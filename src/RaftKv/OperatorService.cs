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
/// <param name="beginCopy">Opens a copy of the store for a backup.</param>
/// <param name="storeOptions">The store's options, for its loggers.</param>
internal sealed class OperatorService(KeyValueStore store, Func<StoreSnapshotCopy> beginCopy, KeyValueStoreOptions storeOptions)
{
    private const int PageBytes = 256 * 1024;

    private readonly ILogger _logger = StoreLog.Of(storeOptions);
    private readonly AuditTrail _audit = store.CreateAuditTrail(storeOptions.LoggerFactory);

    public void Serve(IOperatorConnection connection, CancellationToken stopping)
    {
        OperatorRequest request = JsonSerializer.Deserialize(connection.Receive(), OperatorJson.Default.OperatorRequest)
            ?? throw new JsonException("The request is empty.");
        if (request.Operation != OperatorRequest.Status)
            StoreLog.OperatorAsks(_logger, store.Status.NodeId, connection.Remote, request.Operation);
        OperatorResponse response;
        try
        {
            response = AuditTrail.IsStatusQuery(request.Operation) || request.Operation == OperatorRequest.Diagnose
                ? Respond(request, connection, stopping)
                : RespondAndAudit(request, connection, stopping);
        }
        catch (RaftKvException failure)
        {
            response = new OperatorResponse { Failure = new(failure.Message, failure.Error, failure.Outcome) };
        }
        catch (Exception invalid) when (invalid is InvalidRequestException or CompactedException or FutureRevisionException)
        {
            response = new OperatorResponse { Failure = new(invalid.Message, RaftKvError.Unspecified, WriteOutcome.NotApplied) };
        }
        catch (Storage.StorageException damage)
        {
            response = new OperatorResponse { Failure = new(damage.Message, RaftKvError.Storage, WriteOutcome.NotApplied) };
        }
        Send(connection, response);
    }

    private OperatorResponse RespondAndAudit(OperatorRequest request, IOperatorConnection connection, CancellationToken stopping)
    {
        AuditEntry entry = new("tool", request.Operation ?? "", connection.Remote)
        {
            User = (connection as OperatorConnection)?.Subject,
            Account = request.Account,
        };
        entry.Target.AddJson(JsonSerializer.SerializeToElement(request with { Order = null }, OperatorJson.Default.OperatorRequest));
        if (request.Order is { } order)
        {
            entry.Target.AddLiteral("change", order.Action.ToString());
            entry.Target.AddJson(JsonSerializer.SerializeToElement(order with { Action = default }, OperatorJson.Default.MembershipOrder));
        }
        OperatorResponse response;
        try
        {
            response = Respond(request, connection, stopping);
        }
        catch (Exception failure)
        {
            _audit.Record(entry, failure);
            throw;
        }
        _audit.Record(entry, AuditResult.Succeeded);
        return response;
    }

    private Task<ErasureStatus> ServeErasureAsync(OperatorRequest request, CancellationToken stopping) => request.Operation switch
    {
        OperatorRequest.Erase => request.Force ? store.ForceErasureAsync(TimeSpan.Zero, stopping) : store.EraseAsync(TimeSpan.Zero, stopping),
        OperatorRequest.Dismiss => store.DismissFormerMembersAsync((request.Members ?? []).Select(static id => new Raft.NodeId(id)), stopping),
        _ => store.GetErasureStatusAsync(stopping),
    };

    private Task<string> ServeWorkAsync(OperatorRequest request, CancellationToken stopping) =>
        store.Operations.ServeWork?.Invoke(request, stopping) ?? throw new RaftKvException(
            $"Member {store.Status.NodeId} cannot manage jobs and queues, because its store was not added with AddRaftKv.", WriteOutcome.NotApplied)
        {
            Error = RaftKvError.FormatNotSpoken,
        };

    private OperatorResponse Respond(OperatorRequest request, IOperatorConnection connection, CancellationToken stopping)
    {
        switch (request.Operation)
        {
            case OperatorRequest.Status:
                return new OperatorResponse { Status = store.Operations.GetStatus() };
            case OperatorRequest.ChangeMembers when request.Order is { } order:
                store.Operations.ChangeMembersAsync(order, stopping).GetAwaiter().GetResult();
                return new OperatorResponse();
            case OperatorRequest.MoveLeader:
                store.Operations.MoveLeaderAsync(request.Member, stopping).GetAwaiter().GetResult();
                return new OperatorResponse();
            case OperatorRequest.Disarm:
                return new OperatorResponse { Alarms = store.Operations.DisarmAsync(stopping).GetAwaiter().GetResult() };
            case OperatorRequest.Diagnose:
                return new OperatorResponse { Facts = store.Diagnostics.CollectAsync(request.WithHashes, stopping).GetAwaiter().GetResult() };
            case OperatorRequest.Put:
                return new OperatorResponse { Revision = Wait(store.PutAsync(request.Key, request.Value, null, stopping)).Revision };
            case OperatorRequest.Delete:
                DeleteResult deleted = Wait(store.DeleteAsync(request.ToRange(), null, stopping));
                return new OperatorResponse { Revision = deleted.Revision, Count = deleted.Deleted };
            case OperatorRequest.Count:
                return new OperatorResponse { Count = Wait(store.CountAsync(request.ToRange(), null, stopping)) };
            case OperatorRequest.Compact:
                store.CompactAsync(request.Revision, stopping).AsTask().GetAwaiter().GetResult();
                return new OperatorResponse();
            case OperatorRequest.Erase or OperatorRequest.ErasureStatus or OperatorRequest.Dismiss:
                return new OperatorResponse { Erasure = ErasureJson.Write(ServeErasureAsync(request, stopping).GetAwaiter().GetResult()) };
            case OperatorRequest.Read:
                return Read(request, connection, stopping);
            case OperatorRequest.Backup:
                return BackUp(request, connection, stopping);
            case OperatorRequest.ObjectState or OperatorRequest.ObjectLog or OperatorRequest.ObjectSkip:
                return ServeObject(request, connection, stopping);
            case not null when request.IsAboutWork:
                return new OperatorResponse { Work = ServeWorkAsync(request, stopping).GetAwaiter().GetResult() };
            default:
                string message = $"Member {store.Status.NodeId} runs an older release, which does not know the operation {request.Operation}.";
                throw new RaftKvException(message, WriteOutcome.NotApplied) { Error = RaftKvError.FormatNotSpoken };
        }
    }

    private OperatorResponse Read(OperatorRequest request, IOperatorConnection connection, CancellationToken stopping)
    {
        RangeOptions options =
            new() { Revision = request.Revision, Limit = request.Limit, KeysOnly = request.KeysOnly, Serializable = request.Serializable };
        using RangeReader reader = Wait(store.OpenRangeAsync(request.ToRange(), options, stopping));
        while (!reader.IsDone)
            Send(connection, new OperatorResponse { More = true, Pairs = [.. reader.Read(PageBytes).Select(OperatorPair.Of)] });
        return new OperatorResponse { Revision = reader.Revision };
    }

    private OperatorResponse BackUp(OperatorRequest request, IOperatorConnection connection, CancellationToken stopping)
    {
        if (!request.Serializable)
            Wait(store.ReadBarrierAsync(stopping));
        using StoreSnapshotCopy copy = beginCopy();
        Send(connection, new OperatorResponse { More = true, Count = copy.FileBytes });
        byte[] message = new byte[1 + PageBytes];
        message[0] = OperatorResponse.ChunkMarker;
        foreach (ReadOnlyMemory<byte> piece in copy.Pieces(PageBytes))
        {
            piece.CopyTo(message.AsMemory(1));
            connection.Send(message.AsSpan(0, 1 + piece.Length));
        }
        return new OperatorResponse { Revision = copy.Revision };
    }

    // The response is JSON text, sent in raw chunks like a backup.
    private OperatorResponse ServeObject(OperatorRequest request, IOperatorConnection connection, CancellationToken stopping)
    {
        string name = request.Object ?? "";
        if (request.Operation == OperatorRequest.ObjectSkip)
        {
            store.ReplicatedObjects.SkipCommandAsync(name, request.Position ?? "", stopping).GetAwaiter().GetResult();
            return new OperatorResponse();
        }
        Task<Stream> opening = request.Operation == OperatorRequest.ObjectState
            ? store.ReplicatedObjects.ReadStateAsync(name, stopping)
            : store.ReplicatedObjects.ReadLogAsync(name, stopping);
        using Stream text = opening.GetAwaiter().GetResult();
        byte[] message = new byte[1 + PageBytes];
        message[0] = OperatorResponse.ChunkMarker;
        while (text.ReadAtLeast(message.AsSpan(1), PageBytes, throwOnEndOfStream: false) is > 0 and var count)
            connection.Send(message.AsSpan(0, 1 + count));
        return new OperatorResponse();
    }

    private static T Wait<T>(ValueTask<T> call) => call.AsTask().GetAwaiter().GetResult();

    private static void Send(IOperatorConnection connection, OperatorResponse response) =>
        connection.Send(JsonSerializer.SerializeToUtf8Bytes(response, OperatorJson.Default.OperatorResponse));
}
