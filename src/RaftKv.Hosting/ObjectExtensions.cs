using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Running;
using RaftKv.Objects;

namespace RaftKv.Hosting;

/// <summary>Adds replicated objects to a store.</summary>
/// <remarks>
/// You can then inject <see cref="ReplicatedObject{TState}"/>, with the object's name as the service key. The first object of each type is also
/// registered without a key. The check <c>raftkv-ready</c> covers the object, and its keys are marked with a <see cref="ConfidentialPrefix"/>.
/// </remarks>
public static class ObjectExtensions
{
    private const string KeyPrefix = "raftkv/objects/";

    /// <summary>Adds an object whose state and commands are JSON; see <see cref="KeyValueStore.OpenObject{TState, TContext}"/>.</summary>
    /// <typeparam name="TState">The state.</typeparam>
    /// <typeparam name="TContext">A source-generated JSON context that lists the state and all commands.</typeparam>
    /// <param name="builder">The store.</param>
    /// <param name="name">The object's name, the same on all replicas.</param>
    public static RaftKvBuilder AddObject<TState, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] TContext>(
        this RaftKvBuilder builder, string name)
        where TState : class, new()
        where TContext : JsonSerializerContext => RegisterObject(builder, name, store => store.OpenObject<TState, TContext>(name));

    /// <summary>Adds an object that has a custom serializer.</summary>
    /// <typeparam name="TState">The state.</typeparam>
    /// <param name="builder">The store.</param>
    /// <param name="name">The object's name, the same on all replicas.</param>
    /// <param name="serializer">Writes and reads the state and the commands.</param>
    public static RaftKvBuilder AddObject<TState>(this RaftKvBuilder builder, string name, IObjectSerializer<TState> serializer)
        where TState : class, new()
    {
        ArgumentNullException.ThrowIfNull(serializer);
        return RegisterObject(builder, name, store => store.OpenObject(name, serializer));
    }

    private static RaftKvBuilder RegisterObject<TState>(RaftKvBuilder builder, string name, Func<KeyValueStore, ReplicatedObject<TState>> openObject)
        where TState : class, new()
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        IServiceCollection services = builder.Services;
        if (services.Any(service => service.ServiceType.IsGenericType && service.ServiceKey as string == name
            && service.ServiceType.GetGenericTypeDefinition() == typeof(ReplicatedObject<>)))
        {
            throw new ArgumentException($"The application already has an object named '{name}'. Give each object a unique name.", nameof(name));
        }
        services.AddKeyedSingleton(name, (provider, _) => openObject(builder.GetStore(provider)));
        services.TryAddSingleton(ResolveObject);
        services.AddSingleton<ObjectReadinessProbe>(provider => new ObjectReadinessProbe<TState>(builder.Key, ResolveObject(provider)));
        services.AddSingleton<IHostedService>(provider => new ObjectPreloadService<TState>(() => ResolveObject(provider)));
        services.AddSingleton(new ConfidentialPrefix(KeyPrefix, builder.Key));
        return builder;

        ReplicatedObject<TState> ResolveObject(IServiceProvider provider) => provider.GetRequiredKeyedService<ReplicatedObject<TState>>(name);
    }
}
