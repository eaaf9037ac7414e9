using System.Reflection;
using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace RaftKv.Released;

/// <summary>Makes a program find the properties of the options by name, so that it also runs with the libraries of 0.10 and earlier.</summary>
/// <remarks>A compiled call names the class that declares the property. Those releases lack the base classes, and have init-only setters.</remarks>
public static class LateBoundOptions
{
    public static T Get<T>(object options, string name) => (T)FindProperty(options, name).GetValue(options)!;

    public static void Set<T>(object options, T value, string name) => FindProperty(options, name).SetValue(options, value);

    /// <summary>Returns the path of a copy of the program that calls <see cref="Get"/> and <see cref="Set"/> instead of the accessors.</summary>
    internal static string Rewrite(string program)
    {
        // The copy is kept, because benchmarks time the start of their processes.
        string copy = Path.ChangeExtension(program, "LateBound.dll");
        if (File.GetLastWriteTimeUtc(copy) > File.GetLastWriteTimeUtc(program))
            return copy;

        using DefaultAssemblyResolver resolver = new();
        string references = (string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!;
        foreach (string? folder in references.Split(Path.PathSeparator).Select(Path.GetDirectoryName).Distinct())
            resolver.AddSearchDirectory(folder);
        using ModuleDefinition module = ModuleDefinition.ReadModule(program, new ReaderParameters { AssemblyResolver = resolver });
        foreach (MethodDefinition method in module.GetTypes().SelectMany(static type => type.Methods).Where(static method => method.HasBody))
        {
            foreach (Instruction call in method.Body.Instructions.Where(CallsAccessor).ToArray())
                Replace(method, call);
        }

        // Several processes may write the copy at once.
        string temporary = $"{copy}.{Guid.NewGuid():N}";
        module.Write(temporary);
        File.Move(temporary, copy, overwrite: true);
        return copy;
    }

    private static bool CallsAccessor(Instruction instruction) =>
        instruction is { OpCode.FlowControl: FlowControl.Call, Operand: MethodReference { Name: ['g' or 's', 'e', 't', '_', ..] } accessor }
        && accessor.DeclaringType.Name
            is "MemberOptionsBase" or "StoreOptionsBase" or "NodeOptionsBase" or "KeyValueStoreOptions" or "RaftNodeOptions";

    private static void Replace(MethodDefinition method, Instruction call)
    {
        MethodReference accessor = (MethodReference)call.Operand;
        MethodInfo replacement = typeof(LateBoundOptions).GetMethod(accessor.HasParameters ? nameof(Set) : nameof(Get))!;
        GenericInstanceMethod typedReplacement = new(method.Module.ImportReference(replacement));
        typedReplacement.GenericArguments.Add(accessor.HasParameters ? accessor.Parameters[0].ParameterType : accessor.ReturnType);

        // The method grows, so a short branch may not reach its target. The call is changed in place, because it may be such a target.
        method.Body.SimplifyMacros();
        (call.OpCode, call.Operand) = (OpCodes.Ldstr, accessor.Name["get_".Length..]);
        method.Body.GetILProcessor().InsertAfter(call, Instruction.Create(OpCodes.Call, typedReplacement));
    }

    private static PropertyInfo FindProperty(object options, string name) =>
        options.GetType().GetProperty(name) ?? throw new MissingMemberException(options.GetType().Name, name);
}
