using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Queues;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting;

/// <summary>Adds queue handlers and queue metrics to a store or a client.</summary>
public static class QueueExtensions
{
    /// <summary>Processes a queue's items with a handler while the application runs. It also calls <see cref="AddQueueMetrics"/>.</summary>
    /// <typeparam name="T">The type of the items.</typeparam>
    /// <typeparam name="THandler">The handler.</typeparam>
    /// <param name="builder">The store.</param>
    /// <param name="name">The queue's name.</param>
    /// <param name="type">The JSON type information of the items. An item that no replica can deserialize fails like any other.</param>
    /// <param name="options">The concurrency and the retries. Default null, for the defaults.</param>
    /// <remarks>At shutdown, the replica takes no more items, and finishes the items in progress within the host's shutdown timeout.</remarks>
    /// <exception cref="ArgumentException">The name is empty, the queue already has a handler, or an option is out of range.</exception>
    public static RaftKvBuilder AddQueueHandler<T, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
        this RaftKvBuilder builder, string name, JsonTypeInfo<T> type, QueueHandlerOptions? options = null)
        where THandler : class, IQueueHandler<T>
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(type);
        QueueHandlerOptions handlerOptions = options ?? new QueueHandlerOptions();
        if (handlerOptions.FindValidationError() is { } problem)
            throw new ArgumentException($"The handler of the queue '{name}' has an invalid option. {problem}", nameof(options));
        QueueServiceKey serviceKey = new(builder.Key, name, IsHandler: true);
        if (!TryRegister(builder, serviceKey))
            throw new ArgumentException($"The queue '{name}' already has a handler. For more parallelism, raise ConcurrencyMax.", nameof(name));
        builder.Services.TryAddScoped<THandler>();
        builder.Services.AddKeyedSingleton(
            serviceKey, (provider, _) =>
                new QueueHandlerMonitor(builder.GetStoreOrClient(provider), name, handlerOptions, ClockOf(provider), LoggerOf(provider)));
        builder.Services.AddSingleton<IHostedService>(provider =>
        {
            QueueWorker<T> worker = new(
                builder.GetStoreOrClient(provider), name, type, handlerOptions, (delivery, cancellationToken) =>
                    HandleInScopeAsync<T, THandler>(provider, delivery, cancellationToken),
                LoggerOf(provider))
            {
                ReplicaName = $"{Environment.MachineName}/{Environment.ProcessId}",
                Monitor = provider.GetRequiredKeyedService<QueueHandlerMonitor>(serviceKey),
            };
            return new QueueService(name, BackgroundWorkGate.Of(provider, builder.Key), worker.RunAsync);
        });
        builder.Services.Configure<HealthCheckServiceOptions>(checks => checks.Registrations.Add(new HealthCheckRegistration(
            builder.Key is null ? $"raftkv-queue-{name}" : $"raftkv-{builder.Key}-queue-{name}",
            provider => new QueueHealthCheck(
                name, provider.GetRequiredKeyedService<QueueHandlerMonitor>(serviceKey),
                provider.GetRequiredKeyedService<QueueMetrics>(serviceKey with { IsHandler = false })),
            HealthStatus.Degraded, ["queues"])));
        return builder.AddQueueMetrics(name);
    }

    /// <summary>Reports a queue's depth, oldest item's age and dead letters in the meter <c>RaftKv.Queues</c>, and lists it in the console.</summary>
    /// <param name="builder">The store.</param>
    /// <param name="name">The queue's name. A second call with the same name does nothing.</param>
    /// <exception cref="ArgumentException">The name is empty.</exception>
    public static RaftKvBuilder AddQueueMetrics(this RaftKvBuilder builder, string name)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        QueueServiceKey serviceKey = new(builder.Key, name, IsHandler: false);
        if (TryRegister(builder, serviceKey))
        {
            builder.Services.AddLogging().AddKeyedSingleton(
                serviceKey,
                (provider, _) => new QueueMetrics(
                    builder.GetStoreOrClient(provider), builder.Key, name, WorkPrefix.Of(provider, builder.Key), ClockOf(provider),
                    LoggerOf(provider))
                {
                    HasHandler = provider.GetKeyedService<QueueHandlerMonitor>(serviceKey with { IsHandler = true }) is not null,
                });
            builder.Services.AddSingleton<IHostedService>(provider => provider.GetRequiredKeyedService<QueueMetrics>(serviceKey));
        }
        return builder;
    }

    private static TimeProvider ClockOf(IServiceProvider provider) => provider.GetService<TimeProvider>() ?? TimeProvider.System;

    private static GuardedLogger<QueueService> LoggerOf(IServiceProvider provider) => new(provider);

    private static bool TryRegister(RaftKvBuilder builder, QueueServiceKey serviceKey)
    {
        if (builder.Services.Any(service => service.ServiceType == typeof(QueueServiceKey) && serviceKey.Equals(service.ImplementationInstance)))
            return false;
        builder.Services.AddSingleton(serviceKey);
        return true;
    }

    private static async Task HandleInScopeAsync<T, THandler>(
        IServiceProvider provider, QueueDelivery<T> delivery, CancellationToken cancellationToken)
        where THandler : IQueueHandler<T>
    {
        AsyncServiceScope scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
            await scope.ServiceProvider.GetRequiredService<THandler>().HandleAsync(delivery, cancellationToken).ConfigureAwait(false);
    }

    private sealed record QueueServiceKey(string? StoreKey, string Name, bool IsHandler);
}
