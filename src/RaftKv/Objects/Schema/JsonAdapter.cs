using System.Runtime.InteropServices;
using System.Text.Json;

namespace RaftKv.Objects;

/// <summary>
/// Adapts JSON that another build wrote to this build's schema. Adds missing properties, and removes unknown ones where that is safe.
/// </summary>
internal sealed class JsonAdapter
{
    private readonly ObjectSchema _own;
    private readonly ObjectSchema? _stored;
    private readonly bool _ignoresCase;
    private readonly HashSet<string> _commandsToFill;

    // The generation of this build's newest property. An unknown property from an older generation must not be dropped, because this build may have
    // renamed it.
    private readonly int _newestMember;

    public JsonAdapter(ObjectSchema own, ObjectSchema? stored, bool ignoresCase)
    {
        (_own, _stored, _ignoresCase) = (own, stored, ignoresCase);
        FillsState = NeedsFilling(own.State, stored?.State);
        _commandsToFill = [.. own.Commands.Members!.Where(one => NeedsFilling(one.Value, StoredCommand(one.Key))).Select(static one => one.Key)];
        _newestMember = own.State.Pair(stored?.State, "").Where(static pair => !pair.Own.IsComputed)
            .Max(static pair => pair.Other?.Since ?? int.MaxValue);
    }

    /// <summary>Whether the deserializer alone would give a missing property of the state a wrong value.</summary>
    public bool FillsState { get; }

    /// <summary>Whether a build that does not know a property loses nothing by ignoring its value.</summary>
    public static bool IsIgnorable(JsonElement value, Shape? stored) => stored?.IsComputed == true
        || (value.ValueKind is var kind && JsonMarshal.GetRawUtf8Value(value).Length <= 1024
            && (stored?.Initial is { } initial ? JsonElement.DeepEquals(value, JsonElement.Parse(initial)) : kind == JsonValueKind.Null));

    public bool FillsCommand(string name) => _commandsToFill.Count > 0 && _commandsToFill.Contains(name);

    /// <param name="json">The stored state.</param>
    /// <param name="output">Receives the result.</param>
    /// <param name="dropped">Receives the paths of values that only a later build knows.</param>
    /// <exception cref="InvalidDataException">The state has a value that this build must not ignore.</exception>
    public void AdaptState(JsonElement json, Utf8JsonWriter output, ISet<string> dropped) =>
        new Pass(this, output, dropped, _own.Name).Write(json, _own.State, _stored?.State);

    /// <exception cref="InvalidDataException">The command has a value that this build does not know.</exception>
    public void AdaptCommand(string name, JsonElement json, Utf8JsonWriter output) =>
        new Pass(this, output, null, name).Write(json, _own.Commands.Members![name], StoredCommand(name));

    private Shape? StoredCommand(string name) => _stored?.Commands.Members?.GetValueOrDefault(name);

    private bool NeedsFilling(Shape own, Shape? stored) => own.Pair(stored, "").Any(pair => Filling(pair.Own, pair.Other) is not null);

    // Returns the JSON to insert for a missing property, or null if the deserializer's default is correct.
    private string? Filling(Shape own, Shape? stored)
    {
        if (stored?.Omitted is { } omitted)
            return omitted == own.Omitted || own.IsComputed ? null : omitted;
        bool mayPredateSchema = _stored is null || stored?.Since == 1;
        return own.WasOmittedByOptions && mayPredateSchema ? null : own.LostInitializer;
    }

    private sealed class Pass(JsonAdapter adapter, Utf8JsonWriter output, ISet<string>? dropped, string root)
    {
        private readonly List<string> _path = [root];

        public void Write(JsonElement value, Shape own, Shape? stored)
        {
            (own, stored) = (own.Target, stored?.Target);
            if (value.ValueKind == JsonValueKind.Object && (own.Members ?? (object?)own.Items) is not null)
            {
                WriteObject(value, own, stored);
            }
            else if (value.ValueKind == JsonValueKind.Array && own.Items is not null)
            {
                output.WriteStartArray();
                foreach (JsonElement item in value.EnumerateArray())
                    Write(item, own.Items, stored?.Items);
                output.WriteEndArray();
            }
            else
            {
                output.WriteRawValue(JsonMarshal.GetRawUtf8Value(value), skipInputValidation: true);
            }
            if (output.BytesPending > 32 * 1024)
                output.Flush();
        }

        private void WriteObject(JsonElement value, Shape own, Shape? stored)
        {
            string? discriminator = own.Discriminator;
            if (discriminator is not null && value.TryGetProperty(discriminator, out JsonElement tag)
                && own.Derived?.GetValueOrDefault(tag.ToString()) is { } derived)
            {
                (own, stored) = (derived.Target, stored?.Derived?.GetValueOrDefault(tag.ToString())?.Target);
            }
            output.WriteStartObject();
            foreach (JsonProperty property in value.EnumerateObject())
            {
                if (own.Members is null)
                {
                    // A dictionary, or an array that ReferenceHandler.Preserve has wrapped.
                    output.WritePropertyName(property.Name);
                    Write(property.Value, own.Keys is null ? own : own.Items!, own.Keys is null ? stored : stored?.Items);
                }
                else
                {
                    WriteMember(property, own, stored?.Members?.GetValueOrDefault(property.Name), discriminator);
                }
            }
            foreach ((string name, Shape member) in own.Members ?? [])
            {
                if (adapter.Filling(member, stored?.Members?.GetValueOrDefault(name)) is { } json
                    && !value.EnumerateObject().Any(property => property.NameEquals("$ref") || Matches(property.Name, name)))
                {
                    output.WritePropertyName(name);
                    output.WriteRawValue(json);
                }
            }
            output.WriteEndObject();
        }

        private void WriteMember(JsonProperty property, Shape owner, Shape? stored, string? discriminator)
        {
            string name = property.Name;
            _path.Add(name);
            if ((owner.Members!.GetValueOrDefault(name) ?? owner.Members!.FirstOrDefault(one => Matches(one.Key, name)).Value) is { } member)
            {
                output.WritePropertyName(name);
                Write(property.Value, member, stored);
            }
            else if (owner.IsOpen || name == discriminator || name.StartsWith('$'))
            {
                property.WriteTo(output);
            }
            else if (!IsIgnorable(property.Value, stored))
            {
                Drop(string.Join('.', _path), stored);
            }
            _path.RemoveAt(_path.Count - 1);
        }

        private void Drop(string path, Shape? stored)
        {
            if (dropped is null || stored is null || stored.Since < adapter._newestMember)
            {
                throw new InvalidDataException($"The stored data has a value for {path}, which this build does not have. If the property was "
                    + $"renamed, give it [JsonPropertyName(\"{_path[^1]}\")]. Otherwise restore the property, or deploy the build that has it.");
            }
            dropped.Add(path);
        }

        private bool Matches(string left, string right) =>
            left.Equals(right, adapter._ignoresCase ? StringComparison.OrdinalIgnoreCase : StringComparison.Ordinal);
    }
}
