using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Microsoft.Extensions.Logging;

namespace RaftKv.Coordination;

/// <summary>Divides long-running work into numbered partitions, and spreads them evenly over the instances of an application.</summary>
/// <remarks>The keys are stored under <c>name/partition-</c>.</remarks>
public sealed class Partitions
{
    /// <summary>The largest number of partitions under one name.</summary>
    public const int CountMax = 4096;

    private readonly LeasePool _leasePool;

    internal Partitions(LeasePool leasePool) => _leasePool = leasePool;

    /// <summary>Returns the partition of a key, from 0 to <paramref name="count"/> - 1.</summary>
    /// <param name="key">Any bytes, such as the ID of a device.</param>
    /// <param name="count">The number of partitions.</param>
    /// <remarks>
    /// The result is the first 8 bytes of the key's SHA-256, as an unsigned big-endian number, modulo the count. It is the same in every process and
    /// every release.
    /// </remarks>
    /// <exception cref="InvalidRequestException">The count is less than 1 or more than <see cref="CountMax"/>.</exception>
    public static int IndexOf(ReadOnlySpan<byte> key, int count)
    {
        ValidateCount(count);
        return (int)(Hash(key) % (ulong)count);
    }

    /// <inheritdoc cref="IndexOf(ReadOnlySpan{byte}, int)"/>
    /// <param name="key">Any text, which is encoded as UTF-8.</param>
    /// <param name="count">The number of partitions.</param>
    public static int IndexOf(string key, int count)
    {
        ArgumentNullException.ThrowIfNull(key);
        return IndexOf(KeyRange.ToUtf8(key), count);
    }

    /// <summary>Takes this instance's share of the partitions, and runs a method for each partition that it owns.</summary>
    /// <param name="name">The name, the same on all instances.</param>
    /// <param name="count">The number of partitions, from 1 to <see cref="CountMax"/>.</param>
    /// <param name="work">
    /// Has a thread of its own until its first await. Its token is <see cref="Hold.Lost"/>, which is also canceled when the partition should move.
    /// The partition moves when the method has ended. If it returns earlier, it is called again after a second. If it throws, the delay doubles up
    /// to 30 s.
    /// </param>
    /// <param name="options">How long the partitions of a crashed instance wait for their next owners.</param>
    /// <param name="stopping">Cancels all methods. The call returns without an exception when they have ended.</param>
    /// <remarks>
    /// The call keeps retrying while the cluster is unavailable. If instances pass different counts, only those with the count of the oldest instance
    /// own partitions. In an application with a host, use <c>AddPartitions</c>.
    /// </remarks>
    /// <exception cref="RaftKvException">The store was closed, or denies access to the keys. All methods have ended.</exception>
    /// <exception cref="InvalidRequestException">The count or an option is out of range.</exception>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder))]
    public async Task RunAsync(
        string name, int count, Func<PartitionOwnership, CancellationToken, Task> work, HoldOptions? options = null,
        CancellationToken stopping = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(work);
        HoldOptions holdOptions = options ?? HoldOptions.Default;
        Validate(count, holdOptions);
        PartitionSettings settings = new(name, new PartitionKeys(name), count, holdOptions.TimeToLive);
        await CreateRunner(settings, CallAsync, StoreContext.Of(_leasePool.Store).Logger).RunAsync(stopping).InPlace();

        Task CallAsync(PartitionOwnership partition, CancellationToken lost) =>
            BlockingMethodRunner.RunAsync(_leasePool.TimeProvider, () => work(partition, lost));
    }

    internal static ulong Hash(ReadOnlySpan<byte> bytes)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(bytes, hash);
        return BinaryPrimitives.ReadUInt64BigEndian(hash);
    }

    internal static void Validate(int count, HoldOptions options)
    {
        ValidateCount(count);
        CoordinationRules.ValidateOptions(options);
    }

    internal PartitionRunner CreateRunner(PartitionSettings settings, Func<PartitionOwnership, CancellationToken, Task> work, ILogger logger) =>
        new(new PartitionContext(_leasePool, settings, work, logger));

    private static void ValidateCount(int count)
    {
        if (count is < 1 or > CountMax)
            throw new InvalidRequestException(RequestError.LimitOutOfRange, $"The count of partitions is {count}, but must be 1 to {CountMax}.");
    }
}
