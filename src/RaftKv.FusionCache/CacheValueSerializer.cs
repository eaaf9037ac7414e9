using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

namespace RaftKv.Caching;

/// <summary>Serializes cached values with the application's serializer, or else as JSON that is checked for losses.</summary>
internal sealed class CacheValueSerializer(IServiceProvider services)
{
    // Microsoft's implementation includes fields only for tuples and similar types, and loses them elsewhere.
    private readonly JsonSerializerOptions _defaultOptions = new() { IncludeFields = true };

    // Holds an IHybridCacheSerializer<T> or a JsonTypeInfo<T> for each type.
    private readonly ConcurrentDictionary<Type, object> _serializers = new();

    /// <summary>Whether callers share an instance. The rule is that of Microsoft's implementation.</summary>
    public static bool IsImmutable<T>() => Traits<T>.IsImmutable;

    /// <summary>Returns the size of a value that callers share. It is never read back, so it need not come back whole.</summary>
    public int SizeOf<T>(T value) =>
        SerializerOf<T>() is JsonTypeInfo<T> type ? JsonSerializer.SerializeToUtf8Bytes(value, type).Length : Serialize(value).Length;

    /// <summary>Returns what the cache keeps of a mutable value.</summary>
    /// <exception cref="InvalidOperationException">The value cannot be copied whole.</exception>
    public SerializedValue<T> Freeze<T>(T value)
    {
        try
        {
            return value is null ? new(bytes: null) : new(Serialize(value));
        }
        catch (Exception failure) when (failure is ArgumentException or JsonException or NotSupportedException or InvalidOperationException)
        {
            throw new InvalidOperationException(
                $"HybridCache gives each caller a copy of a {typeof(T)}, and cannot make one. {failure.Message} Alternatively, register an "
                + "IHybridCacheSerializer<T> for the type with services.AddHybridCache().AddSerializer(...). If callers never change it, make it "
                + "sealed and mark it [ImmutableObject(true)].", failure);
        }
    }

    /// <summary>Returns a new copy, or the default for a miss.</summary>
    public T Thaw<T>(SerializedValue<T>? value) => value?.Bytes is not { } bytes ? default! : SerializerOf<T>() switch
    {
        JsonTypeInfo<T> type => JsonSerializer.Deserialize(bytes.Span, type)!,
        var serializer => ((IHybridCacheSerializer<T>)serializer).Deserialize(new ReadOnlySequence<byte>(bytes)),
    };

    private ReadOnlyMemory<byte> Serialize<T>(T value)
    {
        object serializer = SerializerOf<T>();
        if (serializer is JsonTypeInfo<T> type)
            return JsonValueSerializer.Serialize(value, type);
        ArrayBufferWriter<byte> buffer = new();
        ((IHybridCacheSerializer<T>)serializer).Serialize(value, buffer);
        return buffer.WrittenSpan.ToArray();
    }

    // Microsoft's own factory accepts every type, and does not reveal the contract that the check needs.
    private object SerializerOf<T>() => _serializers.TryGetValue(typeof(T), out object? known) ? known : _serializers[typeof(T)] =
        services.GetService<IHybridCacheSerializer<T>>()
        ?? services.GetServices<IHybridCacheSerializerFactory>().Reverse()
            .Where(static factory => factory.GetType().Assembly != typeof(HybridCacheOptions).Assembly)
            .Select(static factory => factory.TryCreateSerializer(out IHybridCacheSerializer<T>? created) ? created : null)
            .FirstOrDefault(static created => created is not null)
        ?? (object)ContractOf<T>();

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Where reflection is disabled, options without a resolver throw.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Where reflection is disabled, options without a resolver throw.")]
    private JsonTypeInfo<T> ContractOf<T>()
    {
        JsonSerializerOptions options = services.GetKeyedService<JsonSerializerOptions>(typeof(IHybridCacheSerializer<T>))
            ?? services.GetKeyedService<JsonSerializerOptions>(typeof(IHybridCacheSerializer<>)) ?? _defaultOptions;
        options.MakeReadOnly(populateMissingResolver: true);
        return options.GetTypeInfo<T>();
    }

    private static class Traits<T>
    {
        public static readonly bool IsImmutable =
            typeof(T) == typeof(string) || !RuntimeHelpers.IsReferenceOrContainsReferences<T>() || Immutability.IsDeclared(typeof(T));
    }
}

/// <summary>The cache's entry for a mutable value.</summary>
internal abstract class SerializedValue(ReadOnlyMemory<byte>? bytes)
{
    /// <summary>Null for the value null.</summary>
    public ReadOnlyMemory<byte>? Bytes => bytes;
}

/// <summary>The type argument makes an entry of another type a miss.</summary>
internal sealed class SerializedValue<T>(ReadOnlyMemory<byte>? bytes) : SerializedValue(bytes);
