using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting;

/// <summary>Separates the jobs, partitions and queues of applications that share a store.</summary>
public static class WorkPrefixExtensions
{
    /// <summary>
    /// Keeps this application's jobs under <c>{prefix}jobs/</c>, its partitions under <c>{prefix}partitions/</c>, and the names of its queues under
    /// <c>{prefix}queues/</c>.
    /// </summary>
    /// <param name="builder">The store.</param>
    /// <param name="prefix">A prefix that ends with a slash, the same on all replicas. Without this call, it is <c>raftkv/</c>.</param>
    /// <remarks>
    /// It applies to all jobs and queues of the store, whenever they are added. A job under a new prefix is a new job. A queue's items stay under the
    /// queue's name.
    /// </remarks>
    /// <exception cref="ArgumentException">The prefix is invalid.</exception>
    public static RaftKvBuilder UseWorkPrefix(this RaftKvBuilder builder, string prefix)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(prefix);
        if (WorkPrefix.FindValidationError(prefix) is { } problem)
            throw new ArgumentException(problem, nameof(prefix));
        builder.Services.AddKeyedSingleton(builder.Key, new WorkPrefix(prefix));
        return builder;
    }
}
