using Google.Protobuf;
using Grpc.Core;
using RaftKv.Etcd;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Services;
using RaftKv.Etcd.Wire;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Testing.Stores;

/// <summary>Serves one client's requests from the members' stores, with the real server's translation of messages and errors.</summary>
/// <remarks>It has only the calls for keys and sessions. Watches, leases and users are not simulated.</remarks>
internal sealed class SimulatedEtcdServer(KeyValueWorkload workload, bool supportsSessions)
{
    /// <summary>How many responses came from members with a diverged state.</summary>
    public long UntrustedResponseCount { get; private set; }

    /// <summary>Returns a response or an error status. Both are null if the member's process ended first.</summary>
    public async Task<(IMessage? Response, Status? Error)> ServeAsync(SimulatedNode node, IMessage request, Metadata? headers)
    {
        KeyValueStore store = workload.StoreOf(node);
        if (!supportsSessions && request is OpenSessionRequest or GetRestoreRequest)
            return (null, new Status(StatusCode.Unimplemented, "unknown service raftkvpb.Writes"));
        if (headers?.GetValue("hasleader") == "true" && store.Leader is null)
            return (null, EtcdErrorStatus.NoLeader);
        ResponseTrustTracker trustTracker = workload.CreateTrustTracker(node);
        Task<IMessage> responseTask = ExecuteRequestAsync(store, request);
        await KeyValueWorkload.WaitForTaskOrProcessExitAsync(responseTask, node).ConfigureAwait(false);
        UntrustedResponseCount += trustTracker.IsTrusted ? 0 : 1;
        if (responseTask.IsCompletedSuccessfully)
            return (await responseTask.ConfigureAwait(false), null);
        return (null, responseTask.Exception?.InnerException is { } failure ? ToGrpcStatus(failure, request) : null);
    }

    private static ResponseHeader CreateHeader(OperationResult result) => new() { Revision = result.Revision };

    private static async Task<IMessage> ExecuteRequestAsync(KeyValueStore store, IMessage request)
    {
        switch (request)
        {
            case OpenSessionRequest:
                return new OpenSessionResponse { Session = await store.OpenWriteSessionAsync().ConfigureAwait(false) };
            case GetRestoreRequest:
                return new GetRestoreResponse { Revision = await store.GetRestoreRevisionAsync().ConfigureAwait(false) ?? 0 };
            case SessionWrite write:
                return await WriteInSessionAsync(store, write).ConfigureAwait(false);
            case RangeRequest rangeRequest:
                RangeResult rangeResult =
                    await store.RangeAsync(
                        EtcdMessageConverter.Range(rangeRequest.Key, rangeRequest.RangeEnd),
                        TxnRequestConverter.ToOptions(rangeRequest)).ConfigureAwait(false);
                return EtcdMessageConverter.Range(rangeResult, CreateHeader(rangeResult));
            case PutRequest put:
                PutResult putResult = await store.PutAsync(
                    put.Key.Memory, put.Value.Memory, TxnRequestConverter.ToOptions(put)).ConfigureAwait(false);
                return EtcdMessageConverter.ToPutResponse(putResult, CreateHeader(putResult));
            case TxnRequest transaction:
                TransactionResult txnResult = await store.TransactAsync(TxnRequestConverter.FromWire(transaction)).ConfigureAwait(false);
                return TxnResponseConverter.ToResponse(transaction, txnResult, CreateHeader(txnResult));
            default:
                throw new SimulationException($"{request.Descriptor.Name} is not simulated.");
        }
    }

    private static async Task<SessionResult> WriteInSessionAsync(KeyValueStore store, SessionWrite write)
    {
        WriteId id = new(write.Session, write.Slot, write.Sequence);
        if (write.Put is { } put)
        {
            Operation operation = Operation.Put(put.Key.Memory, put.Value.Memory, TxnRequestConverter.ToOptions(put));
            PutResult putResult = await SessionWriteExecutor.WriteAsync<PutResult>(store, operation, id, default).ConfigureAwait(false);
            return new SessionResult { Id = write.Id, Put = EtcdMessageConverter.ToPutResponse(putResult, CreateHeader(putResult)) };
        }
        TxnRequest transaction = write.Txn ?? throw new SimulationException($"{write.RequestCase} is not simulated.");
        Operation transactionOperation = Operation.Nested(TxnRequestConverter.FromWire(transaction));
        TransactionResult txnResult = await SessionWriteExecutor.WriteAsync<TransactionResult>(
            store, transactionOperation, id, default).ConfigureAwait(false);
        return new SessionResult { Id = write.Id, Txn = TxnResponseConverter.ToResponse(transaction, txnResult, CreateHeader(txnResult)) };
    }

    private Status ToGrpcStatus(Exception failure, IMessage request)
    {
        Status? status = EtcdErrorMapper.Translate(failure, isRead: request is RangeRequest);
        // No run fills the default session table, so no session may have been evicted.
        if (status?.Detail == WriteStatusMessages.UnknownSession && !workload.StoreFeatures.HasFlag(StoreFeatures.FewSessions)
            && !workload.HasAnyMemberEverDiverged)
            FailRun("A write session was reported as unknown, although the session table is too large to have evicted it.");
        if (status is null && (failure is SimulationException || !workload.HasAnyMemberEverDiverged))
            FailRun($"A remote call failed: {failure}");
        return status ?? new Status(StatusCode.Unknown, failure.Message);
    }

    // Throw from a separate event, because the client would treat an exception here as a broken connection.
    private void FailRun(string reason) => workload.Cluster.Events.ScheduleAfter(0, () => throw new SimulationException(reason));
}
