using System.Runtime.CompilerServices;
using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node.Limits;
using RaftKv.Transactions;

namespace RaftKv.Leases;

/// <summary>Runs a member's puts and transactions that have a <see cref="PutOptions.TimeToLive"/>. The log sees only leases.</summary>
internal sealed class ExpiringWriteRunner(StoreRequestValidator validator, StoreProposer proposer, SharedLeasePool leasePool)
{
    private readonly FieldWriterPool _writerPool = new();

    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder<>))]
    public async ValueTask<T> RunAsync<T>(Operation operation, CancellationToken cancellationToken)
        where T : OperationResult
    {
        validator.CheckTopLevelOperation(operation);
        // Copy the operation. The caller may reuse its buffers after the call returns, and may send the same transaction again.
        (OperationCommand command, FieldWriter writer) = (new(operation), _writerPool.Rent());
        CommandCodec.MeasureEncodedSize(command, writer);
        validator.CheckRequestSize(writer.Length);
        ReadOnlyMemory<byte> encoded = CommandCodec.Encode(command, writer);
        // The call is admitted before it decodes the copy, because the garbage collector must trace every object of a waiter.
        using AdmissionTicket ticket =
            await proposer.Queues.AdmitAsync(encoded.Length, CommandKeyLister.OfEncoded(writer), cancellationToken).InPlace();
        ticket.ShareWithLaterSteps();
        T result = await WriteAsync<T>(operation, encoded, cancellationToken).InPlace();
        // After a failure, the buffer is not reused, because a step that has outlasted the deadline may still read it.
        _writerPool.Return(writer);
        return result;
    }

    private ValueTask<T> WriteAsync<T>(Operation operation, ReadOnlyMemory<byte> encoded, CancellationToken cancellationToken)
        where T : OperationResult
    {
        Operation operationCopy = ((OperationCommand)StoreProposer.DecodeCommand(encoded)).Operation;
        (List<PutOperation> copiedPuts, List<ExpiringPut> expiringPuts) = (new(capacity: 1), new(capacity: 1));
        CollectExpiringPuts([operation], [operationCopy]);
        return leasePool.WriteAsync(expiringPuts, SendAsync, cancellationToken);

        // The copy lacks the times to live, because the log has no encoding for them.
        void CollectExpiringPuts(ReadOnlySpan<Operation> operations, ReadOnlySpan<Operation> copies)
        {
            for (int i = 0; i < operations.Length; i++)
            {
                if (operations[i] is PutOperation { TimeToLive: { } timeToLive } && copies[i] is PutOperation put)
                {
                    copiedPuts.Add(put);
                    expiringPuts.Add(ExpiringPut.Of(put.Key.Span, timeToLive));
                }
                else if (operations[i] is TransactionOperation { Transaction: var given } && copies[i] is TransactionOperation copy)
                {
                    CollectExpiringPuts(given.SuccessSpan, copy.Transaction.SuccessSpan);
                    CollectExpiringPuts(given.FailureSpan, copy.Transaction.FailureSpan);
                }
            }
        }

        ValueTask<T> SendAsync(long[] leaseIds)
        {
            for (int i = 0; i < leaseIds.Length; i++)
                copiedPuts[i].Lease = leaseIds[i];
            return proposer.RunAsync<T>(new OperationCommand(operationCopy), cancellationToken);
        }
    }
}
