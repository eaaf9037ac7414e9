using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Leases;

/// <summary>Runs a member's puts and transactions that have a <see cref="PutOptions.TimeToLive"/>. The log sees only leases.</summary>
internal sealed class ExpiringWriteRunner(StoreRequestValidator validator, StoreProposer proposer, SharedLeasePool leasePool)
{
    public async ValueTask<T> RunAsync<T>(Operation operation, CancellationToken cancellationToken)
        where T : OperationResult
    {
        validator.CheckTopLevelOperation(operation);
        // Copy the operation. The caller may reuse its buffers after the call returns, and may send the same transaction again.
        ReadOnlyMemory<byte> encodedCommand = CommandCodec.Encode(new OperationCommand(operation));
        validator.CheckRequestSize(encodedCommand.Length);
        Operation operationCopy = ((OperationCommand)StoreProposer.DecodeCommand(encodedCommand)).Operation;
        (PutOperation Given, PutOperation Sent)[] puts =
            [.. EnumeratePuts(operation).Zip(EnumeratePuts(operationCopy)).Where(static put => put.First.HasTimeToLive)];
        return await leasePool.WriteAsync(
            Array.ConvertAll(puts, static put => ExpiringPut.Of(put.Sent.Key.Span, put.Given.TimeToLive!.Value)),
            leaseIds =>
            {
                for (int i = 0; i < leaseIds.Length; i++)
                    puts[i].Sent.Lease = leaseIds[i];
                return proposer.RunAsync<T>(operationCopy, cancellationToken);
            },
            cancellationToken).InPlace();
    }

    private static IEnumerable<PutOperation> EnumeratePuts(Operation operation) => operation switch
    {
        PutOperation put => [put],
        TransactionOperation { Transaction: var nested } => nested.Success.Concat(nested.Failure).SelectMany(EnumeratePuts),
        _ => [],
    };
}
