using System.Collections;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests.Values;

/// <summary>Nests generic types at random, and writes a value of each shape through every typed call.</summary>
public sealed class GeneratedShapeTests(Homes homes)
{
    private static readonly MethodInfo[] Wrappers =
        [.. typeof(Shapes).GetMethods(BindingFlags.Public | BindingFlags.Static).OrderBy(method => method.Name, StringComparer.Ordinal)];

    private static readonly JsonSerializerOptions[] Options =
    [
        JsonSerializerOptions.Default, JsonSerializerOptions.Web, new(JsonSerializerOptions.Default) { IncludeFields = true, WriteIndented = true },
        new(JsonSerializerOptions.Default) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, IgnoreReadOnlyProperties = true },
        new(JsonSerializerOptions.Default) { DictionaryKeyPolicy = JsonNamingPolicy.CamelCase, AllowDuplicateProperties = false },
    ];

    [Theory, InlineData(Home.Embedded, 300), InlineData(Home.Server, 30)]
    public async Task A_value_comes_back_equal_or_is_refused_and_only_real_losses_are_refused(Home home, int rounds)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        // Concurrent shapes share their flushes.
        foreach (int[] seeds in Enumerable.Range((int)Seeds.First, Seeds.QuickRounds(rounds)).Chunk(30))
            await Task.WhenAll(seeds.Select(seed => CheckShapeAsync(store, seed))).WaitAsync(Until.WaitLimit);
    }

    private static Task CheckShapeAsync(IKeyValueStore store, int seed)
    {
        Random random = new(seed);
        (Type type, object value) = random.Next(2) == 0 ? (typeof(int), (object)random.Next(3)) : (typeof(string), $"text {seed}");
        for (int depth = random.Next(1, 4); depth > 0; depth--)
        {
            MethodInfo wrap = Wrappers[random.Next(Wrappers.Length)].MakeGenericMethod(type);
            (type, value) = (wrap.ReturnType, wrap.Invoke(null, [value])!);
        }
        // System.Text.Json rejects a contract that both populates and ignores a read-only property.
        JsonSerializerOptions[] usable = [.. Options.Where(
            options => !options.IgnoreReadOnlyProperties || !type.ToString().Contains(nameof(Populated<>), StringComparison.Ordinal))];
        return (Task)typeof(GeneratedShapeTests).GetMethod(nameof(CheckAsync), BindingFlags.NonPublic | BindingFlags.Static)!
            .MakeGenericMethod(type).Invoke(null, [store, $"seed-{seed}-shape", value, usable[random.Next(usable.Length)].GetTypeInfo(type)])!;
    }

    private static async Task CheckAsync<T>(IKeyValueStore store, string name, T value, JsonTypeInfo<T> type)
    {
        string expected = Dump(value);
        string? plainCopy = null;
        _ = Record.Exception(() => plainCopy = Dump(JsonSerializer.Deserialize(JsonSerializer.Serialize(value, type), type)));
        foreach ((int index, Func<Task> write) in TypedWrites.Of(store, name, value, type).Index())
        {
            Exception? refusal = await Record.ExceptionAsync(write);
            Assert.True(plainCopy == expected ? refusal is null : refusal is ArgumentException, $"{name}, {typeof(T)}, {expected}: {refusal}");
            if (refusal is not null)
                continue;
            if (index < TypedWrites.ToKeys)
            {
                Assert.Equal(expected, Dump(await store.GetAsync(name, type)));
                continue;
            }
            await using QueueItem item = (await store.Queues.TakeAsync(name))!;
            Assert.Equal(expected, Dump(JsonSerializer.Deserialize(item.Value.Span, type)));
            await item.CompleteAsync();
        }
        await using PrefixView<T> view = await store.OpenViewAsync(name, type);
        Assert.Equal(plainCopy == expected ? [expected] : [], view.Current.Items.Values.Select(item => Dump(item)));
        Assert.Equal(0, (await store.Queues.GetStatusAsync(name)).Depth);
        await store.DeleteAsync(name);
    }

    private static string Dump(object? value) => value switch
    {
        null or int or string or JsonElement => $"{value?.GetType().Name} {value}",
        IEnumerable items => $"[{string.Join(", ", items.Cast<object>().Select(Dump))}]",
        _ => $"{value.GetType().Name}({string.Join(", ", FieldsOf(value.GetType()).Select(field => Dump(field.GetValue(value))))})",
    };

    private static IEnumerable<FieldInfo> FieldsOf(Type? type) => type is null
        ? []
        : type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly)
            .Concat(FieldsOf(type.BaseType));

    private static class Shapes
    {
        public static Positional<T> InRecord<T>(T value) => new(value);

        public static Positional<T> InUndeclaredSubclass<T>(T value) => new Subclass<T>(value, 1);

        public static Settable<T> InProperty<T>(T value) => new() { Value = value };

        public static Struct<T>? InNullableStruct<T>(T value) => new(value);

        public static PrivatelySet<T> InPrivateSetter<T>(T value) => new PrivatelySet<T>().Set(value);

        public static Constructed<T> InConstructor<T>(T value) => new(value);

        public static Fielded<T> InField<T>(T value) => new() { Value = value };

        public static Renamed<T> InRenamedField<T>(T value) => new() { Value = value };

        public static GetOnlyList<T> InGetOnlyList<T>(T value) => new() { Values = { value } };

        public static Populated<T> InPopulatedList<T>(T value) => new() { Values = { value } };

        public static Positional<IHolder<T>> InInterface<T>(T value) => new(new Settable<T> { Value = value });

        public static Positional<object?> InObject<T>(T value) => new(value);

        public static Positional<Pet> InDeclaredSubclass<T>(T value) => new(new Dog($"{value is int}", 1));

        public static (T, int) InTuple<T>(T value) => (value, 1);

        public static KeyValuePair<int, T> InPair<T>(T value) => new(1, value);

        public static T[] InArray<T>(T value) => [value, value];

        public static IReadOnlyList<T> InReadOnlyList<T>(T value) => [value];

        public static System.Collections.ObjectModel.ReadOnlyCollection<T> InReadOnlyCollection<T>(T value) => new([value]);

        public static System.Collections.Immutable.ImmutableArray<T> InImmutableArray<T>(T value) => [value];

        public static HashSet<T> InSet<T>(T value) => [value];

        public static Queue<T> InQueue<T>(T value) => new([value]);

        public static Stack<KeyValuePair<int, T>> InStack<T>(T value) => new([new(1, value), new(2, value)]);

        public static Dictionary<string, T> InDictionary<T>(T value) => new() { ["Key"] = value };
    }

    private interface IHolder<T>
    {
        T? Value { get; }
    }

    private record Positional<T>(T Value);

    private sealed record Subclass<T>(T Value, int More) : Positional<T>(Value);

    private readonly record struct Struct<T>(T Value);

    private sealed class Settable<T> : IHolder<T>
    {
        public T? Value { get; set; }

        public bool HasValue => Value is not null;
    }

    private sealed class PrivatelySet<T>
    {
        public T? Value { get; private set; }

        public PrivatelySet<T> Set(T value)
        {
            Value = value;
            return this;
        }
    }

    private sealed class Constructed<T>(T value)
    {
        public T Value => value;
    }

    private sealed class Fielded<T>
    {
        public T? Value;
    }

    private sealed class Renamed<T>
    {
        private T? _inner;

        public T? Value { get => _inner; set => _inner = value; }
    }

    private sealed class GetOnlyList<T>
    {
        public List<T> Values { get; } = [];
    }

    private sealed class Populated<T>
    {
        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<T> Values { get; } = [];
    }
}
