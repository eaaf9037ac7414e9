using RaftKv.Etcd.Wire;
using RaftKv.Leases;
using RaftKv.Transactions;

namespace RaftKv.Client.Writing;

/// <summary>Sends puts and transactions with a lease in place of each <see cref="PutOptions.TimeToLive"/>, which the etcd API lacks.</summary>
internal sealed class LeaseBackedTtlWriter(ClientWriter writer, SharedLeasePool leasePool)
{
    public ValueTask<SessionResult> PutAsync(PutRequest request, PutOptions? options, CancellationToken cancellationToken)
    {
        if (options?.TimeToLive is not { } timeToLive)
            return writer.WriteAsync(new SessionWrite { Put = request }, cancellationToken);
        StoreRequestValidator.CheckTimeToLive(timeToLive, options.Lease, options.KeepsLease);
        return leasePool.WriteAsync(
            [ExpiringPut.Of(request.Key.Span, timeToLive)],
            leaseIds => writer.WriteAsync(new SessionWrite { Put = new PutRequest(request) { Lease = leaseIds[0] } }, cancellationToken),
            cancellationToken, request.CalculateSize(), RequestKeyLister.Of(request));
    }

    public ValueTask<SessionResult> TransactAsync(TxnRequest request, Transaction transaction, CancellationToken cancellationToken)
    {
        List<ExpiringPut> expiringPuts = [];
        foreach ((PutOperation put, _) in FindPutsWithTtl(transaction, request))
        {
            StoreRequestValidator.CheckTimeToLive(put.TimeToLive, put.Lease, put.KeepsLease);
            expiringPuts.Add(ExpiringPut.Of(put.Key.Span, put.TimeToLive!.Value));
        }
        if (expiringPuts.Count == 0)
            return writer.WriteAsync(new SessionWrite { Txn = request }, cancellationToken);
        return leasePool.WriteAsync(
            expiringPuts,
            leaseIds =>
            {
                TxnRequest requestCopy = request.Clone();
                foreach (((_, PutRequest putRequest), long leaseId) in FindPutsWithTtl(transaction, requestCopy).Zip(leaseIds))
                    putRequest.Lease = leaseId;
                return writer.WriteAsync(new SessionWrite { Txn = requestCopy }, cancellationToken);
            },
            cancellationToken, request.CalculateSize(), RequestKeyLister.Of(request));
    }

    private static IEnumerable<(PutOperation Given, PutRequest Sent)> FindPutsWithTtl(Transaction transaction, TxnRequest request) =>
        transaction.Success.Zip(request.Success).Concat(transaction.Failure.Zip(request.Failure)).SelectMany(static pair => pair.First switch
        {
            PutOperation { TimeToLive: not null } put => [(put, pair.Second.RequestPut)],
            TransactionOperation nested => FindPutsWithTtl(nested.Transaction, pair.Second.RequestTxn),
            _ => [],
        });
}
