using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Coordination;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Partitioning;
using RaftKv.Hosting.Running;
using RaftKv.Node.Telemetry;

namespace RaftKv.Hosting;

/// <summary>Adds long-running work that is spread over the replicas to a store or a client.</summary>
public static class PartitionExtensions
{
    /// <summary>Runs a worker for each partition that this replica owns. The replicas' shares differ by at most one.</summary>
    /// <typeparam name="TWorker">The work of one partition.</typeparam>
    /// <param name="builder">The store.</param>
    /// <param name="name">The name, the same on all replicas: up to 64 ASCII letters, digits, hyphens, underscores and dots.</param>
    /// <param name="count">The number of partitions, from 1 to <see cref="Partitions.CountMax"/>.</param>
    /// <param name="options">The time to live and the stop timeout. Default null, for the defaults.</param>
    /// <remarks>
    /// If replicas have different counts, only those with the count of the oldest replica own partitions. If the application has health checks, this
    /// adds the check <c>raftkv-partitions-NAME</c> with the tag <c>partitions</c>.
    /// </remarks>
    /// <exception cref="ArgumentException">The name is invalid or in use, or the count or an option is out of range.</exception>
    public static RaftKvBuilder AddPartitions<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TWorker>(
        this RaftKvBuilder builder, string name, int count, PartitionOptions? options = null)
        where TWorker : class, IPartitionWorker
    {
        ArgumentNullException.ThrowIfNull(builder);
        PartitionOptions workerOptions = options ?? new PartitionOptions();
        Validate(name, count, workerOptions);
        string healthCheckName = builder.Key is null ? $"raftkv-partitions-{name}" : $"raftkv-{builder.Key}-partitions-{name}";
        IServiceCollection services = builder.Services;
        if (services.Any(service => service.ServiceType == typeof(PartitionHost) && service.ServiceKey as string == healthCheckName))
            throw new ArgumentException($"The application already has partitions named '{name}'. Give each set a unique name.", nameof(name));
        services.AddLogging().TryAddScoped<TWorker>();
        services.AddKeyedSingleton(healthCheckName, (provider, _) => new PartitionHost(
            builder.GetStoreOrClient(provider),
            new PartitionSettings(name, new PartitionKeys(WorkPrefix.Of(provider, builder.Key).Partitions + name), count, workerOptions.TimeToLive),
            workerOptions.StopTimeout, (partition, cancellationToken) => RunInScopeAsync<TWorker>(provider, partition, cancellationToken),
            new GuardedLogger<IPartitionWorker>(provider)));
        services.AddSingleton<IHostedService>(provider => new DrainingService(
            $"The worker of the partitions {name}", BackgroundWorkGate.Of(provider, builder.Key), async (stoppingToken, abortToken) =>
            {
                PartitionHost host = GetHost(provider);
                using TaggedMeter meter = PartitionMetrics.Publish(host.Runner, builder.Key);
                await host.RunAsync(stoppingToken, abortToken).ConfigureAwait(false);
            }));
        services.Configure<HealthCheckServiceOptions>(checks => checks.Registrations.Add(new HealthCheckRegistration(
            healthCheckName, provider => new PartitionHealthCheck(GetHost(provider).Runner, BackgroundWorkGate.Of(provider, builder.Key).IsSuspended),
            HealthStatus.Degraded, ["partitions"])));
        return builder;

        PartitionHost GetHost(IServiceProvider provider) => provider.GetRequiredKeyedService<PartitionHost>(healthCheckName);
    }

    private static void Validate(string name, int count, PartitionOptions options)
    {
        WorkName.Validate(name, "partition set");
        try
        {
            Partitions.Validate(count, options);
        }
        catch (InvalidRequestException invalid)
        {
            throw new ArgumentException($"The partitions '{name}' are invalid. {invalid.Message}", invalid);
        }
        if (options.StopTimeout is var timeout && timeout != Timeout.InfiniteTimeSpan
            && (timeout < TimeSpan.FromMilliseconds(1) || timeout > TimeSpan.FromDays(30)))
        {
            throw new ArgumentException(
                $"The partitions '{name}' are invalid. StopTimeout is {timeout:c}, but must be 1 ms to 30 days, or infinite.", nameof(options));
        }
    }

    private static async Task RunInScopeAsync<TWorker>(IServiceProvider provider, PartitionOwnership partition, CancellationToken cancellationToken)
        where TWorker : IPartitionWorker
    {
        AsyncServiceScope scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
            await scope.ServiceProvider.GetRequiredService<TWorker>().RunAsync(partition, cancellationToken).ConfigureAwait(false);
    }
}
