using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>
/// The state as JSON, and a command as its name, a space and its JSON. The commands are those of a generated context, each by the name of its
/// property there.
/// </summary>
internal sealed class JsonObjectSerializer<TState> : IObjectSerializer<TState>
{
    private const byte Space = (byte)' ';

    private readonly string _context;
    private readonly JsonTypeInfo<TState> _state;
    private readonly (byte[] Name, JsonTypeInfo Type)[] _commands;
    private readonly Dictionary<Type, int> _places = [];

    /// <param name="contextType">A generated context. Trimming keeps its properties, which are the only list of its types.</param>
    /// <exception cref="ArgumentException">It lacks the state or commands, or would leave out a part of them.</exception>
    public JsonObjectSerializer([DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] Type contextType)
    {
        _context = contextType.Name;
        if (contextType.GetProperty("Default", BindingFlags.Public | BindingFlags.Static)?.GetValue(null) is not JsonSerializerContext context)
            throw new ArgumentException($"{_context} is no generated context: make it partial, and give it [JsonSerializable] for each type.");
        JsonSerializerOptions options = new(context.Options)
        {
            UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
            TypeInfoResolver = context.WithAddedModifier(JsonCoverage.RefuseDerived),
        };
        options.MakeReadOnly();
        _state = options.TryGetTypeInfo(typeof(TState), out JsonTypeInfo? state)
            ? (JsonTypeInfo<TState>)state
            : throw new ArgumentException(Missing(typeof(TState)));
        List<(byte[] Name, JsonTypeInfo Type)> commands = [];
        foreach (PropertyInfo property in contextType.GetProperties(BindingFlags.Public | BindingFlags.Instance))
        {
            if (property.GetValue(context) is JsonTypeInfo { Type: { IsAbstract: false } type } && type.IsAssignableTo(typeof(ICommand<TState>)))
            {
                _places[type] = commands.Count;
                commands.Add((Encoding.UTF8.GetBytes(property.Name), options.GetTypeInfo(type)));
            }
        }
        _commands = [.. commands];
        if (_commands.Length == 0)
            throw new ArgumentException($"{_context} has no command for {typeof(TState).Name}: give it [JsonSerializable] for each one.");
        JsonCoverage.Require([_state, .. _commands.Select(static command => command.Type)]);
        if (_state.CreateObject is { } create && create() is var first && FindLoss(first, ReadState(WriteState(first))) is { } loss)
            throw new ArgumentException(loss);
    }

    /// <inheritdoc cref="JsonTraits.FindLoss"/>
    public string? FindLoss(TState state, TState copy) => JsonTraits.FindLoss(state!, copy!, _state);

    public byte[] WriteState(TState state) => JsonSerializer.SerializeToUtf8Bytes(state, _state);

    public TState ReadState(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize(bytes, _state) ?? throw new JsonException("The state is null.");

    public byte[] WriteCommand(ICommand<TState> command)
    {
        (byte[] name, JsonTypeInfo type) = _places.TryGetValue(command.GetType(), out int place)
            ? _commands[place]
            : throw new NotSupportedException(Missing(command.GetType()));
        return [.. name, Space, .. JsonSerializer.SerializeToUtf8Bytes(command, type)];
    }

    public ICommand<TState> ReadCommand(ReadOnlySpan<byte> bytes)
    {
        ReadOnlySpan<byte> name = bytes[..Math.Max(0, bytes.IndexOf(Space))];
        foreach ((byte[] known, JsonTypeInfo type) in _commands)
        {
            if (name.SequenceEqual(known))
                return (ICommand<TState>?)JsonSerializer.Deserialize(bytes[name.Length..], type) ?? throw new JsonException("The command is null.");
        }
        throw new NotSupportedException($"{_context} has no command '{Encoding.UTF8.GetString(name)}'.");
    }

    // The order of a dictionary's keys means nothing.
    public bool AreEqual(ReadOnlyMemory<byte> left, ReadOnlyMemory<byte> right)
    {
        if (left.Span.SequenceEqual(right.Span))
            return true;
        JsonDocumentOptions depth = new() { MaxDepth = _state.Options.MaxDepth };
        using JsonDocument one = JsonDocument.Parse(left, depth);
        using JsonDocument other = JsonDocument.Parse(right, depth);
        return JsonElement.DeepEquals(one.RootElement, other.RootElement);
    }

    private string Missing(Type type) => $"{_context} does not know {type.Name}: add [JsonSerializable(typeof({type.Name}))] to it.";
}
