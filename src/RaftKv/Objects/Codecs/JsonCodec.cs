using System.Buffers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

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

    public override JsonTypeInfo StateTypeInfo => contract.StateTypeInfo;

    public override string? SerializationWarnings => contract.SerializationWarnings;

    public override void UseStoredSchema(ObjectSchema? storedSchema)
    {
        if (storedSchema is not null)
            Schema.RequireSameEnumValues(storedSchema);
        _adapter = new JsonSchemaAdapter(Schema, storedSchema, contract.StateTypeInfo.Options.PropertyNameCaseInsensitive);
    }

    public override byte[] SerializeCommand(ICommand<TState> command)
    {
        JsonCommandType commandType = contract.CommandsByType.GetValueOrDefault(command.GetType())
            ?? throw new NotSupportedException(contract.MissingTypeMessage(command.GetType()));
        try
        {
            return [.. commandType.Utf8Name, Space, .. JsonSerializer.SerializeToUtf8Bytes(command, commandType.TypeInfo)];
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            throw new InvalidDataException(JsonFailureLocator.Explain(command, commandType.TypeInfo, failure), failure);
        }
    }

    public override ICommand<TState> DeserializeCommand(ReadOnlyMemory<byte> bytes, bool isFromThisBuild)
    {
        JsonCommandType commandType = FindCommandType(bytes.Span);
        ReadOnlyMemory<byte> json = bytes[commandType.Utf8Name.Length..];
        JsonSchemaAdapter adapter = _adapter;
        try
        {
            if (isFromThisBuild || !adapter.CommandNeedsDefaults(commandType.Name))
                return Deserialize(json.Span, commandType);
        }
        catch (JsonException) when (!isFromThisBuild)
        {
            // The command may have an unknown property that is safe to ignore. Retry through the adapter, which throws if it is not.
        }
        ArrayBufferWriter<byte> adaptedJson = new();
        using (JsonDocument document = JsonDocument.Parse(json, _documentOptions))
        using (Utf8JsonWriter output = new(adaptedJson))
            adapter.AdaptCommand(commandType.Name, document.RootElement, output);
        return Deserialize(adaptedJson.WrittenSpan, commandType);
    }

    public override JsonLoss? FindLoss(ICommand<TState> command, ICommand<TState> copy) =>
        JsonLossCheck.Find(command, contract.CommandsByType[command.GetType()].TypeInfo, () => copy);

    public override string GetCommandName(ReadOnlySpan<byte> commandBytes) =>
        Encoding.UTF8.GetString(commandBytes[..Math.Max(0, commandBytes.IndexOf(Space))]);

    public override SerializedState SerializeState(TState state)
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

    public override TState DeserializeState(SerializedState bytes, ISet<string>? droppedPaths)
    {
        JsonSchemaAdapter adapter = _adapter;
        try
        {
            if (droppedPaths is null || !adapter.StateNeedsDefaults)
                return Deserialize(bytes);
        }
        catch (JsonException) when (droppedPaths is not null)
        {
            // The state may have an unknown property that is safe to ignore. Retry through the adapter, which throws if it is not.
        }
        return Deserialize(SerializedState.Write(adaptedJson =>
        {
            using JsonDocument document = JsonDocument.Parse(bytes.ToMemory(), _documentOptions);
            using Utf8JsonWriter output = new(adaptedJson);
            adapter.AdaptState(document.RootElement, output, droppedPaths!);
        }));
    }

    public override Func<TState, StateDifference?> CreateComparer(TState state, SerializedState bytes)
    {
        StateFingerprint originalFingerprint = contract.ComputeFingerprint(state);
        return otherState =>
            contract.ComputeFingerprint(otherState) is var copyFingerprint
                && originalFingerprint.DescribeRoundTripLoss(copyFingerprint) is { } lossDescription
            ? new StateDifference(originalFingerprint.FindDifferingPath(copyFingerprint), lossDescription)
            : null;
    }

    public override void WriteJson(TState state, Stream destination) =>
        JsonSerializer.Serialize(destination, state, contract.StateTypeInfoWithEmptyValues);

    private static ICommand<TState> Deserialize(ReadOnlySpan<byte> json, JsonCommandType commandType) =>
        (ICommand<TState>?)JsonSerializer.Deserialize(json, commandType.TypeInfo)
            ?? throw new JsonException("The replicated object's command is the JSON value null.");

    private TState Deserialize(SerializedState bytes)
    {
        using Stream json = bytes.OpenRead();
        return JsonSerializer.Deserialize(json, contract.StateTypeInfo)
            ?? throw new JsonException("The replicated object's state is the JSON value null.");
    }

    private JsonCommandType FindCommandType(ReadOnlySpan<byte> commandBytes)
    {
        ReadOnlySpan<byte> commandTypeName = commandBytes[..Math.Max(0, commandBytes.IndexOf(Space))];
        foreach (JsonCommandType commandType in contract.CommandTypes)
        {
            if (commandTypeName.SequenceEqual(commandType.Utf8Name))
                return commandType;
        }
        string name = GetCommandName(commandBytes);
        throw new NotSupportedException(
            $"{contract.ContextType.Name} has no command '{name}'. If the command was renamed, set TypeInfoPropertyName = "
            + $"\"{name}\" in its [JsonSerializable]. Otherwise restore the command, or deploy the build that has it.");
    }
}
