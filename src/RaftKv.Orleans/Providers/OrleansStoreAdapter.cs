using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using RaftKv.Hosting;
using RaftKv.Hosting.HttpPort;
using RaftKv.Transactions;

namespace RaftKv.Orleans.Providers;

/// <summary>
/// Wraps the store for Orleans providers. Adds the service's key prefix, maps revisions to ETags, and throws errors that Orleans can serialize.
/// </summary>
internal sealed partial class OrleansStoreAdapter(IServiceProvider services, RaftKvProviderOptions options)
{
    /// <summary>The store itself, for the steps of <see cref="RetryWhileUnavailableAsync"/>.</summary>
    public IKeyValueStore Store { get; } = services.GetRequiredKeyedService<IKeyValueStore>(options.StoreKey);

    public string ClusterId => services.GetRequiredService<IOptions<ClusterOptions>>().Value.ClusterId;

    public ClusterMembershipOptions MembershipOptions => services.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value;

    public ILogger Logger => new GuardedLogger<KeyValueStore>(services);

    /// <summary>The prefix of all keys of this Orleans service.</summary>
    public string RootPrefix { get; } =
        $"{options.KeyPrefix}{KeyPartEncoder.Escape(services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId)}/";

    public static string ETagOf(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>
    /// Creates the condition that a key has the given ETag. An empty ETag matches only a missing key. A malformed ETag matches nothing.
    /// </summary>
    public static Compare ETagMatchCondition(string key, string? etag) => Compare.ModRevision(key).Equal(
        string.IsNullOrEmpty(etag) ? 0 : long.TryParse(etag, NumberStyles.None, CultureInfo.InvariantCulture, out long revision) ? revision : -1);

    /// <summary>Waits for a quorum, which can take much longer than one request when all silos start together.</summary>
    public Task WaitForQuorumAsync(CancellationToken cancellationToken) =>
        RetryWhileUnavailableAsync(() => Store.GetAsync(RootPrefix, cancellationToken: cancellationToken).AsTask(), cancellationToken);

    /// <summary>Runs a step of the startup, and repeats it while the cluster is unavailable.</summary>
    public async Task RetryWhileUnavailableAsync(Func<Task> startupStep, CancellationToken cancellationToken)
    {
        ThrowIfHttpPortIsShared();
        TimeSpan timeout = MembershipOptions.MaxJoinAttemptTime;
        long startTimestamp = TimeProvider.System.GetTimestamp();
        StartupGracePeriod startupGrace = new(TimeProvider.System);
        RetryBackoff backoff = new(StoreContext.Of(Store).Clock);
        for (string? loggedReason = null; ;)
        {
            try
            {
                await startupStep().ConfigureAwait(false);
                return;
            }
            catch (Exception failure) when (TransientFailureClassifier.IsTransient(failure))
            {
                string reason = StoreContext.Of(Store).MemberStatus?.NotReadyReason ?? failure.Message;
                if (TimeProvider.System.GetElapsedTime(startTimestamp) >= timeout)
                {
                    throw new OrleansException(
                        $"Orleans cannot start, because the RaftKv cluster was not available within {timeout} (MaxJoinAttemptTime). {reason} "
                        + "If replicas wait for each other, start them in parallel.");
                }
                if (reason != loggedReason && !startupGrace.Excuses(failure))
                    LogWaiting(Logger, loggedReason = reason);
            }
            await backoff.DelayAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public Task<KeyValue?> GetAsync(string key) => CallAndTranslateErrorsAsync(() => Store.GetAsync(key), $"read {key}");

    /// <summary>Gets the store's current revision by reading a key for which the caller has permission.</summary>
    public async Task<long> GetStoreRevisionAsync(string key) =>
        (await CallAndTranslateErrorsAsync(() => Store.RangeAsync(KeyRange.Single(key)), $"read {key}").ConfigureAwait(false)).Revision;

    public async Task<RestoreRecord> GetRestoreAsync() =>
        new(await CallAndTranslateErrorsAsync(() => Store.GetRestoreRevisionAsync(), $"read {RestoreRecord.Name}").ConfigureAwait(false) ?? 0);

    /// <summary>Reads a range at one revision, page by page.</summary>
    public Task<List<KeyValue>> ListAsync(KeyRange range) =>
        CallAndTranslateErrorsAsync(() => Store.EnumerateAsync(range).ToListAsync(), $"read {range}");

    /// <param name="transaction">The write.</param>
    /// <param name="targetDescription">What is written, for the error message.</param>
    public Task<TransactionResult> WriteAsync(Transaction transaction, string targetDescription) =>
        CallAndTranslateErrorsAsync(() => Store.TransactAsync(transaction), $"write {targetDescription}", isWrite: true);

    // Orleans sends exceptions to callers on other silos and to clients, which may not know RaftKv's types. So there is no inner exception.
    private static async Task<T> CallAndTranslateErrorsAsync<T>(Func<ValueTask<T>> call, string actionDescription, bool isWrite = false)
    {
        try
        {
            return await call().ConfigureAwait(false);
        }
        catch (RaftKvException failure) when (isWrite && failure.Outcome != WriteOutcome.NotApplied)
        {
            throw new OrleansException(
                $"The request to {actionDescription} failed, and may have been applied. Read before you write again. {failure.Message}");
        }
        catch (Exception failure) when (failure is RaftKvException or InvalidRequestException or CompactedException)
        {
            throw new OrleansException($"Cannot {actionDescription}, and nothing was changed. {failure.Message}");
        }
    }

    [LoggerMessage(300, LogLevel.Warning, "Orleans is waiting for the RaftKv cluster: {Reason}")]
    private static partial void LogWaiting(ILogger logger, string reason);

    private void ThrowIfHttpPortIsShared()
    {
        if (services.GetRequiredService<IOptionsMonitor<RaftKvOptions>>().Get(options.StoreKey ?? Options.DefaultName)
            .Connections is HttpConnectionProvider)
        {
            throw new OrleansConfigurationException(
                "Orleans clustering and reminders cannot use a store with UseHttpPort: the silo needs the store before the web server listens. "
                + "Remove UseHttpPort, and give the store its own port in Peers.");
        }
    }
}
