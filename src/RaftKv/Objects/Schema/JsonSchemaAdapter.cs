using System.Runtime.InteropServices;
using System.Text.Json;

namespace RaftKv.Objects;

/// <summary>
/// Adapts JSON that another build wrote to this build's schema. Adds missing properties, and removes unknown ones where that is safe.
/// </summary>
internal sealed class JsonSchemaAdapter
{
    private readonly ObjectSchema _localSchema;
    private readonly ObjectSchema? _storedSchema;
    private readonly bool _ignoresCase;
    private readonly HashSet<string> _commandsNeedingDefaults;

    // The generation of this build's newest property. An unknown property from an older generation must not be dropped, because this build may have
    // renamed it.
    private readonly int _newestPropertyGeneration;

    public JsonSchemaAdapter(ObjectSchema localSchema, ObjectSchema? storedSchema, bool ignoresCase)
    {
        (_localSchema, _storedSchema, _ignoresCase) = (localSchema, storedSchema, ignoresCase);
        StateNeedsDefaults = NeedsDefaults(localSchema.State, storedSchema?.State);
        _commandsNeedingDefaults =
            [.. localSchema.Commands.Members!.Where(entry => NeedsDefaults(entry.Value, FindStoredCommandShape(entry.Key)))
                .Select(static entry => entry.Key)];
        _newestPropertyGeneration = localSchema.State.EnumerateWithCounterparts(storedSchema?.State, "").Where(static pair => !pair.Own.IsComputed)
            .Max(static pair => pair.Other?.Since ?? int.MaxValue);
    }

    /// <summary>Whether the deserializer alone would give a missing property of the state a wrong value.</summary>
    public bool StateNeedsDefaults { get; }

    /// <summary>Whether a build that does not know a property loses nothing by ignoring its value.</summary>
    public static bool IsIgnorable(JsonElement value, JsonShape? storedShape) => storedShape?.IsComputed == true
        || (value.ValueKind is var kind && JsonMarshal.GetRawUtf8Value(value).Length <= 1024
            && (storedShape?.Initial is { } initialJson
                ? JsonElement.DeepEquals(value, JsonElement.Parse(initialJson))
                : kind == JsonValueKind.Null));

    public bool CommandNeedsDefaults(string name) => _commandsNeedingDefaults.Count > 0 && _commandsNeedingDefaults.Contains(name);

    /// <param name="json">The stored state.</param>
    /// <param name="output">Receives the result.</param>
    /// <param name="droppedPaths">Receives the paths of values that only a later build knows.</param>
    /// <exception cref="InvalidDataException">The state has a value that this build must not ignore.</exception>
    public void AdaptState(JsonElement json, Utf8JsonWriter output, ISet<string> droppedPaths) =>
        new JsonRewriter(this, output, droppedPaths, _localSchema.Name).Write(json, _localSchema.State, _storedSchema?.State);

    /// <exception cref="InvalidDataException">The command has a value that this build does not know.</exception>
    public void AdaptCommand(string name, JsonElement json, Utf8JsonWriter output) =>
        new JsonRewriter(this, output, null, name).Write(json, _localSchema.Commands.Members![name], FindStoredCommandShape(name));

    private JsonShape? FindStoredCommandShape(string name) => _storedSchema?.Commands.Members?.GetValueOrDefault(name);

    private bool NeedsDefaults(JsonShape localShape, JsonShape? storedShape) =>
        localShape.EnumerateWithCounterparts(storedShape, "").Any(pair => MissingValueJson(pair.Own, pair.Other) is not null);

    // Returns the JSON to insert for a missing property, or null if the deserializer's default is correct.
    private string? MissingValueJson(JsonShape localShape, JsonShape? storedShape)
    {
        if (storedShape?.Omitted is { } omittedValueJson)
            return omittedValueJson == localShape.Omitted || localShape.IsComputed ? null : omittedValueJson;
        bool mayPredateSchema = _storedSchema is null || storedShape?.Since == 1;
        return localShape.WasOmittedByOptions && mayPredateSchema ? localShape.MissingBeforeSchema : localShape.LostInitializer;
    }

    private sealed class JsonRewriter(JsonSchemaAdapter adapter, Utf8JsonWriter output, ISet<string>? droppedPaths, string rootName)
    {
        private readonly List<string> _pathSegments = [rootName];

        public void Write(JsonElement value, JsonShape localShape, JsonShape? storedShape)
        {
            (localShape, storedShape) = (localShape.Target, storedShape?.Target);
            if (value.ValueKind == JsonValueKind.Object && (localShape.Members ?? (object?)localShape.Items) is not null)
            {
                WriteObject(value, localShape, storedShape);
            }
            else if (value.ValueKind == JsonValueKind.Array && localShape.Items is not null)
            {
                output.WriteStartArray();
                foreach (JsonElement item in value.EnumerateArray())
                    Write(item, localShape.Items, storedShape?.Items);
                output.WriteEndArray();
            }
            else
            {
                output.WriteRawValue(JsonMarshal.GetRawUtf8Value(value), skipInputValidation: true);
            }
            if (output.BytesPending > 32 * 1024)
                output.Flush();
        }

        private void WriteObject(JsonElement value, JsonShape localShape, JsonShape? storedShape)
        {
            string? discriminator = localShape.Discriminator;
            if (discriminator is not null && value.TryGetProperty(discriminator, out JsonElement discriminatorValue)
                && localShape.Derived?.GetValueOrDefault(discriminatorValue.ToString()) is { } derivedShape)
            {
                (localShape, storedShape) = (derivedShape.Target, storedShape?.Derived?.GetValueOrDefault(discriminatorValue.ToString())?.Target);
            }
            output.WriteStartObject();
            foreach (JsonProperty property in value.EnumerateObject())
            {
                if (localShape.Members is null)
                {
                    // A dictionary, or an array that ReferenceHandler.Preserve has wrapped.
                    output.WritePropertyName(property.Name);
                    Write(
                        property.Value, localShape.Keys is null ? localShape : localShape.Items!,
                        localShape.Keys is null ? storedShape : storedShape?.Items);
                }
                else
                {
                    WriteMember(property, localShape, storedShape?.Members?.GetValueOrDefault(property.Name), discriminator);
                }
            }
            foreach ((string name, JsonShape memberShape) in localShape.Members ?? [])
            {
                if (adapter.MissingValueJson(memberShape, storedShape?.Members?.GetValueOrDefault(name)) is { } json
                    && !value.EnumerateObject().Any(property => property.NameEquals("$ref") || NamesMatch(property.Name, name)))
                {
                    output.WritePropertyName(name);
                    output.WriteRawValue(json);
                }
            }
            output.WriteEndObject();
        }

        private void WriteMember(JsonProperty property, JsonShape ownerShape, JsonShape? storedShape, string? discriminator)
        {
            string name = property.Name;
            _pathSegments.Add(name);
            if ((ownerShape.Members!.GetValueOrDefault(name)
                ?? ownerShape.Members!.FirstOrDefault(entry => NamesMatch(entry.Key, name)).Value) is { } memberShape)
            {
                output.WritePropertyName(name);
                Write(property.Value, memberShape, storedShape);
            }
            else if (ownerShape.IsOpen || name == discriminator || name.StartsWith('$'))
            {
                property.WriteTo(output);
            }
            else if (!IsIgnorable(property.Value, storedShape))
            {
                DropUnknownProperty(string.Join('.', _pathSegments), storedShape);
            }
            _pathSegments.RemoveAt(_pathSegments.Count - 1);
        }

        private void DropUnknownProperty(string path, JsonShape? storedShape)
        {
            if (droppedPaths is null || storedShape is null || storedShape.Since < adapter._newestPropertyGeneration)
            {
                throw new InvalidDataException($"The stored data has a value for {path}, a property that this build does not have. If the property "
                    + $"was renamed, give it [JsonPropertyName(\"{_pathSegments[^1]}\")]. Otherwise restore the property, "
                    + "or deploy the build that has it.");
            }
            droppedPaths.Add(path);
        }

        private bool NamesMatch(string left, string right) =>
            left.Equals(right, adapter._ignoresCase ? StringComparison.OrdinalIgnoreCase : StringComparison.Ordinal);
    }
}
