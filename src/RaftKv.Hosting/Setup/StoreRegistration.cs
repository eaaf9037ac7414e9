using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Hosting.Setup;

/// <summary>The services through which an application owns a store. A test can replace them, and keep the application's decorators.</summary>
/// <param name="Key">The store's service key, or null.</param>
/// <param name="Store">Creates the store.</param>
/// <param name="Interface">Resolves the store as <see cref="IKeyValueStore"/>.</param>
/// <param name="Lifetime">Opens and closes the store.</param>
internal sealed record StoreRegistration(string? Key, ServiceDescriptor Store, ServiceDescriptor Interface, ServiceDescriptor Lifetime);
