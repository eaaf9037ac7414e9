using System.Buffers;
using System.Text;
using System.Text.Json;

namespace RaftKv.Objects;

/// <summary>Stores the state as JSON, and a command as its name, a space and its JSON.</summary>
internal sealed class JsonCodec<TState>(ObjectJsonContract<TState> contract) : ObjectCodec<TState>(contract.ContextType)
    where TState : class, new()
{
    private const byte Space = (byte)' ';

    private readonly JsonDocumentOptions _documentOptions = new() { MaxDepth = contract.StateTypeInfo.Options.MaxDepth };
    private volatile JsonSchemaAdapter _adapter = new(contract.Schema, null, contract.StateTypeInfo.Options.PropertyNameCaseInsensitive);

    public override ObjectSchema Schema => contract.Schema;

    public override ReadOnlyMemory<byte> SchemaBytes => contract.SchemaBytes;

    public override string? SerializationWarnings => contract.SerializationWarnings;

    public override void UseStoredSchema(ObjectSchema? stored)
    {
        if (stored is not null)
            Schema.RequireSameEnumValues(stored);
        _adapter = new JsonSchemaAdapter(Schema, stored, contract.StateTypeInfo.Options.PropertyNameCaseInsensitive);
    }

    public override byte[] WriteCommand(ICommand<TState> command)
    {
        JsonCommandType commandType = contract.CommandsByType.GetValueOrDefault(command.GetType())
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
        JsonCommandType commandType = FindCommandType(bytes.Span);
        ReadOnlyMemory<byte> json = bytes[commandType.Utf8Name.Length..];
        JsonSchemaAdapter adapter = _adapter;
        try
        {
            if (isFromThisBuild || !adapter.CommandNeedsDefaults(commandType.Name))
                return Read(json.Span, commandType);
        }
        catch (JsonException) when (!isFromThisBuild)
        {
            // The command may have an unknown property that is safe to ignore. Retry through the adapter, which throws if it is not.
        }
        ArrayBufferWriter<byte> adaptedJson = new();
        using (JsonDocument document = JsonDocument.Parse(json, _documentOptions))
        using (Utf8JsonWriter output = new(adaptedJson))
            adapter.AdaptCommand(commandType.Name, document.RootElement, output);
        return Read(adaptedJson.WrittenSpan, commandType);
    }

    public override string GetCommandName(ReadOnlySpan<byte> command) => Encoding.UTF8.GetString(command[..Math.Max(0, command.IndexOf(Space))]);

    public override SerializedState WriteState(TState state)
    {
        try
        {
            return SerializedState.Write(output => JsonSerializer.Serialize(output, state, contract.StateTypeInfo));
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            throw new InvalidDataException(JsonFailureLocator.Explain(state, contract.StateTypeInfo, failure), failure);
        }
    }

    public override TState ReadState(SerializedState bytes, ISet<string>? droppedPaths)
    {
        JsonSchemaAdapter adapter = _adapter;
        try
        {
            if (droppedPaths is null || !adapter.StateNeedsDefaults)
                return Read(bytes);
        }
        catch (JsonException) when (droppedPaths is not null)
        {
            // The state may have an unknown property that is safe to ignore. Retry through the adapter, which throws if it is not.
        }
        return Read(SerializedState.Write(adaptedJson =>
        {
            using JsonDocument document = JsonDocument.Parse(bytes.ToMemory(), _documentOptions);
            using Utf8JsonWriter output = new(adaptedJson);
            adapter.AdaptState(document.RootElement, output, droppedPaths!);
        }));
    }

    public override Func<TState, StateDifference?> CreateComparer(TState state, SerializedState bytes)
    {
        StateFingerprint originalFingerprint = contract.Fingerprint(state);
        return other =>
            contract.Fingerprint(other) is var copyFingerprint && originalFingerprint.DescribeRoundTripLoss(copyFingerprint) is { } lossDescription
            ? new StateDifference(originalFingerprint.FindDifferingPath(copyFingerprint), lossDescription)
            : null;
    }

    public override void WriteJson(TState state, Stream destination) =>
        JsonSerializer.Serialize(destination, state, contract.StateTypeInfoWithEmptyValues);

    private static ICommand<TState> Read(ReadOnlySpan<byte> json, JsonCommandType commandType) =>
        (ICommand<TState>?)JsonSerializer.Deserialize(json, commandType.Info)
            ?? throw new JsonException("The replicated object's command is the JSON value null.");

    private TState Read(SerializedState bytes)
    {
        using Stream json = bytes.OpenRead();
        return JsonSerializer.Deserialize(json, contract.StateTypeInfo)
            ?? throw new JsonException("The replicated object's state is the JSON value null.");
    }

    private JsonCommandType FindCommandType(ReadOnlySpan<byte> command)
    {
        ReadOnlySpan<byte> storedName = command[..Math.Max(0, command.IndexOf(Space))];
        foreach (JsonCommandType commandType in contract.CommandTypes)
        {
            if (storedName.SequenceEqual(commandType.Utf8Name))
                return commandType;
        }
        string name = GetCommandName(command);
        throw new NotSupportedException(
            $"{contract.ContextType.Name} has no command '{name}'. If the command was renamed, set TypeInfoPropertyName = "
            + $"\"{name}\" in its [JsonSerializable]. Otherwise restore the command, or deploy the build that has it.");
    }
}
