using Grpc.Core;
using Prometheus;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Telemetry;

/// <summary>
/// The metrics of specific operations, under the names that etcd dashboards use. Only the member that receives a request counts it, whereas etcd
/// counts a write on every member that applies it.
/// </summary>
/// <param name="factory">Creates the metrics.</param>
/// <param name="createStripedCounter">Wraps a metric in a <see cref="StripedCounter"/>.</param>
internal sealed class OperationMetrics(MetricFactory factory, Func<ICounter, StripedCounter> createStripedCounter)
{
    private readonly StripedCounter _puts = createStripedCounter(factory.CreateCounter("etcd_mvcc_put_total", "Puts, also within transactions."));
    private readonly StripedCounter _ranges = createStripedCounter(
        factory.CreateCounter("etcd_mvcc_range_total", "Ranges, also within transactions."));
    private readonly StripedCounter _rangesUnderLegacyName = createStripedCounter(factory.CreateCounter("etcd_debugging_mvcc_range_total",
        "Ranges, also within transactions (older metric name)."));
    private readonly StripedCounter _deletes = createStripedCounter(
        factory.CreateCounter("etcd_mvcc_delete_total", "Deletions of a range, also within transactions."));
    private readonly StripedCounter _transactions = createStripedCounter(factory.CreateCounter("etcd_mvcc_txn_total", "Transactions."));
    private readonly StripedCounter _watchEvents = createStripedCounter(
        factory.CreateCounter("etcd_debugging_mvcc_events_total", "Changes that were sent to watches."));
    private readonly StripedCounter _leaseRenewals = createStripedCounter(
        factory.CreateCounter("etcd_debugging_lease_renewed_total", "Renewals of leases."));
    private readonly Gauge _putBytes = factory.CreateGauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Bytes of keys and values that were put.");
    private readonly Counter _promotions = factory.CreateCounter("etcd_server_learner_promote_successes", "Learners that were promoted.");
    private readonly Counter _promotionFailures = factory.CreateCounter("etcd_server_learner_promote_failures", "Refused promotions.", "Reason");

    private readonly Counter _streamFailures =
        factory.CreateCounter("etcd_network_server_stream_failures_total", "Streams that ended because of a server failure.", "API", "Type");

    private readonly Histogram _requestDurations =
        CreateSecondsHistogram(
            factory, "etcd_server_request_duration_seconds", "How long requests for keys and leases took.", 0.001, 14, "success", "type");

    private readonly Histogram _rangeDurations = CreateSecondsHistogram(
        factory, "etcd_server_range_duration_seconds", "How long ranges took.", 0.0001, 20, "success");
    private readonly Histogram _hashDurations = CreateSecondsHistogram(
        factory, "etcd_mvcc_hash_duration_seconds", "How long hashing the store took.", 0.01, 15);
    private readonly Histogram _revisionHashDurations = CreateSecondsHistogram(factory, "etcd_mvcc_hash_rev_duration_seconds",
        "How long hashing the store up to a revision took.", 0.01, 15);
    private readonly Histogram _snapshotDurations = CreateSecondsHistogram(
        factory, "etcd_disk_backend_snapshot_duration_seconds", "How long snapshots took.", 0.01, 17);
    private readonly Histogram _defragmentDurations = CreateSecondsHistogram(
        factory, "etcd_disk_backend_defrag_duration_seconds", "How long defrag took.", 0.1, 13);

    public static Histogram CreateSecondsHistogram(
        MetricFactory factory, string name, string help, double firstBucket, int bucketCount, params string[] labels) =>
        factory.CreateHistogram(
            name, help, labels, new HistogramConfiguration { Buckets = Histogram.ExponentialBuckets(firstBucket, 2, bucketCount) });

    /// <summary>Returns the callback for a method's status code and duration in seconds, or null if no metric needs them.</summary>
    public Action<StatusCode, double>? CompletionCallbackFor(string method) => method switch
    {
        "Range" => CreateDurationObserver(success => _rangeDurations.WithLabels(success)) + CreateDurationObserver(
            success => _requestDurations.WithLabels(success, method)),
        "Put" or "DeleteRange" or "Txn" or "Compact" or "LeaseGrant" or "LeaseRevoke" => CreateDurationObserver(
            success => _requestDurations.WithLabels(success, method)),
        "Hash" => (_, seconds) => _hashDurations.Observe(seconds),
        "HashKV" => (_, seconds) => _revisionHashDurations.Observe(seconds),
        "Snapshot" => (_, seconds) => _snapshotDurations.Observe(seconds),
        "Defragment" => (_, seconds) => _defragmentDurations.Observe(seconds),
        "MemberPromote" => (code, _) => (code == StatusCode.OK ? _promotions : (ICounter)_promotionFailures.WithLabels(code.ToString())).Inc(),
        "Watch" => CreateStreamFailureObserver("watch"),
        "LeaseKeepAlive" => CreateStreamFailureObserver("lease-keepalive"),
        _ => null,
    };

    /// <summary>Counts the operations in a response.</summary>
    /// <param name="request">The last message of the client.</param>
    /// <param name="response">The response.</param>
    public void CountOperationsInResponse(object? request, object? response)
    {
        switch (response)
        {
            case RangeResponse or RangeStreamResponse { RangeResponse.Header: not null }:
                _ranges.Add();
                _rangesUnderLegacyName.Add();
                break;
            case PutResponse when request is PutRequest put:
                _puts.Add();
                _putBytes.Inc(put.Key.Length + put.Value.Length);
                break;
            case DeleteRangeResponse:
                _deletes.Add();
                break;
            case TxnResponse txnResponse when request is TxnRequest txnRequest:
                _transactions.Add();
                for (int index = 0; index < txnResponse.Responses.Count; index++)
                {
                    (RequestOp executedRequest, ResponseOp innerResponse) =
                        ((txnResponse.Succeeded ? txnRequest.Success : txnRequest.Failure)[index], txnResponse.Responses[index]);
                    CountOperationsInResponse(
                        (object?)executedRequest.RequestPut ?? executedRequest.RequestTxn,
                        innerResponse.ResponsePut
                            ?? innerResponse.ResponseRange ?? innerResponse.ResponseDeleteRange ?? (object)innerResponse.ResponseTxn);
                }
                break;
            case WatchResponse watch:
                _watchEvents.Add(watch.Events.Count);
                break;
            case LeaseKeepAliveResponse { TTL: > 0 }:
                _leaseRenewals.Add();
                break;
        }
    }

    private static Action<StatusCode, double> CreateDurationObserver(Func<string, IHistogram> histogramFor)
    {
        (IHistogram successHistogram, IHistogram failureHistogram) = (histogramFor("true"), histogramFor("false"));
        return (code, seconds) => (code == StatusCode.OK ? successHistogram : failureHistogram).Observe(seconds);
    }

    private Action<StatusCode, double> CreateStreamFailureObserver(string api)
    {
        Counter.Child failures = _streamFailures.WithLabels(api, "send");
        return (code, _) => failures.Inc(code is StatusCode.OK or StatusCode.Cancelled or StatusCode.DeadlineExceeded ? 0 : 1);
    }
}
