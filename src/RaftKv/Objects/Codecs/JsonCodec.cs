using System.Buffers;
using System.Text;
using System.Text.Json;

namespace RaftKv.Objects;

/// <summary>Stores the state as JSON, and a command as its name, a space and its JSON.</summary>
internal sealed class JsonCodec<TState>(JsonContract<TState> contract) : ObjectCodec<TState>(contract.Context)
    where TState : class, new()
{
    private const byte Space = (byte)' ';

    private readonly JsonDocumentOptions _documentOptions = new() { MaxDepth = contract.State.Options.MaxDepth };
    private volatile JsonAdapter _adapter = new(contract.Schema, null, contract.State.Options.PropertyNameCaseInsensitive);

    public override ObjectSchema Schema => contract.Schema;

    public override ReadOnlyMemory<byte> SchemaBytes => contract.SchemaBytes;

    public override string? Risks => contract.Risks;

    public override void UseStoredSchema(ObjectSchema? stored)
    {
        if (stored is not null)
            Schema.RequireSameEnumValues(stored);
        _adapter = new JsonAdapter(Schema, stored, contract.State.Options.PropertyNameCaseInsensitive);
    }

    public override byte[] WriteCommand(ICommand<TState> command)
    {
        JsonCommand commandType = contract.CommandsByType.GetValueOrDefault(command.GetType())
            ?? throw new NotSupportedException(contract.MissingTypeMessage(command.GetType()));
        try
        {
            return [.. commandType.Utf8Name, Space, .. JsonSerializer.SerializeToUtf8Bytes(command, commandType.Info)];
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            throw new InvalidDataException(JsonFailureLocator.Explain(command, commandType.Info, failure), failure);
        }
    }

    public override ICommand<TState> ReadCommand(ReadOnlyMemory<byte> bytes, bool isFromThisBuild)
    {
        JsonCommand commandType = Find(bytes.Span);
        ReadOnlyMemory<byte> json = bytes[commandType.Utf8Name.Length..];
        JsonAdapter adapter = _adapter;
        try
        {
            if (isFromThisBuild || !adapter.FillsCommand(commandType.Name))
                return Read(json.Span, commandType);
        }
        catch (JsonException) when (!isFromThisBuild)
        {
            // The command may have an unknown property that is safe to ignore. Retry through the adapter, which throws if it is not.
        }
        ArrayBufferWriter<byte> adapted = new();
        using (JsonDocument document = JsonDocument.Parse(json, _documentOptions))
        using (Utf8JsonWriter output = new(adapted))
            adapter.AdaptCommand(commandType.Name, document.RootElement, output);
        return Read(adapted.WrittenSpan, commandType);
    }

    public override string NameOf(ReadOnlySpan<byte> command) => Encoding.UTF8.GetString(command[..Math.Max(0, command.IndexOf(Space))]);

    public override StateBytes WriteState(TState state)
    {
        try
        {
            return StateBytes.Write(output => JsonSerializer.Serialize(output, state, contract.State));
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            throw new InvalidDataException(JsonFailureLocator.Explain(state, contract.State, failure), failure);
        }
    }

    public override TState ReadState(StateBytes bytes, ISet<string>? dropped)
    {
        JsonAdapter adapter = _adapter;
        try
        {
            if (dropped is null || !adapter.FillsState)
                return Read(bytes);
        }
        catch (JsonException) when (dropped is not null)
        {
            // The state may have an unknown property that is safe to ignore. Retry through the adapter, which throws if it is not.
        }
        return Read(StateBytes.Write(adapted =>
        {
            using JsonDocument document = JsonDocument.Parse(bytes.ToMemory(), _documentOptions);
            using Utf8JsonWriter output = new(adapted);
            adapter.AdaptState(document.RootElement, output, dropped!);
        }));
    }

    public override Func<TState, StateDifference?> CreateComparer(TState state, StateBytes bytes)
    {
        StateFingerprint original = contract.Fingerprint(state);
        return other => contract.Fingerprint(other) is var copy && original.FindLoss(copy) is { } loss
            ? new StateDifference(original.FindChange(copy), loss)
            : null;
    }

    public override void WriteJson(TState state, Stream destination) => JsonSerializer.Serialize(destination, state, contract.FullState);

    private static ICommand<TState> Read(ReadOnlySpan<byte> json, JsonCommand command) =>
        (ICommand<TState>?)JsonSerializer.Deserialize(json, command.Info) ?? throw new JsonException(
            "The replicated object's command is the JSON value null.");

    private TState Read(StateBytes bytes)
    {
        using Stream json = bytes.Open();
        return JsonSerializer.Deserialize(json, contract.State) ?? throw new JsonException("The replicated object's state is the JSON value null.");
    }

    private JsonCommand Find(ReadOnlySpan<byte> command)
    {
        ReadOnlySpan<byte> stored = command[..Math.Max(0, command.IndexOf(Space))];
        foreach (JsonCommand commandType in contract.Commands)
        {
            if (stored.SequenceEqual(commandType.Utf8Name))
                return commandType;
        }
        string name = NameOf(command);
        throw new NotSupportedException($"{contract.Context.Name} has no command '{name}'. If the command was renamed, set TypeInfoPropertyName = "
            + $"\"{name}\" in its [JsonSerializable]. Otherwise restore the command, or deploy the build that has it.");
    }
}
